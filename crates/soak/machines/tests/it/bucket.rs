//! What requests do to a bucket.

use std::sync::Arc;

use futures::TryStreamExt as _;
use object_store::{Error, ObjectStore, ObjectStoreExt as _, PutMode, path::Path};
use walrus_machines::{BucketFaults, simulate};

use crate::support::{block_on, machine, run};

fn store(name: &str) -> Arc<dyn ObjectStore> {
    walrus_host_bucket::provided(name).unwrap()
}

#[test]
fn a_request_whose_answer_is_lost_has_taken_effect_and_a_failed_one_has_not() {
    let ended = simulate(1, |world| {
        let bucket = world.bucket("data");
        block_on(async {
            bucket.set_faults(BucketFaults { fails: 1.0, ..BucketFaults::default() });
            store("data").put(&Path::from("failed"), "1".into()).await.unwrap_err();
            bucket.set_faults(BucketFaults { loses_answers: 1.0, ..BucketFaults::default() });
            store("data").put(&Path::from("lost"), "22".into()).await.unwrap_err();
        });
        assert_eq!(bucket.objects(), [("lost".to_owned(), 2)]);
    });
    ended.unwrap();
}

#[test]
fn an_object_has_the_time_of_the_store_even_in_a_copy_of_the_bucket() {
    let written = simulate(1, |world| {
        let machine = machine(world);
        machine.set_clock_ahead_ms(86_400_000);
        run(&machine, || block_on(store("data").put(&Path::from("name"), "1".into())).unwrap());
        world.bucket("data").copy_to(&world.bucket("copy"));
        block_on(store("copy").head(&Path::from("name"))).unwrap().last_modified
    });
    assert_eq!(written.unwrap().timestamp(), 1_798_761_600);
}

#[test]
fn objects_are_created_once_uploaded_in_parts_listed_by_directory_and_deleted() {
    let ended = simulate(1, |_world| {
        block_on(async {
            let store = store("data");
            let name = Path::from("logs/first");
            let mut upload = store.put_multipart(&name).await.unwrap();
            upload.put_part("012".into()).await.unwrap();
            upload.put_part("345".into()).await.unwrap();
            assert!(matches!(store.head(&name).await, Err(Error::NotFound { .. })));
            upload.complete().await.unwrap();
            let created = store.put_opts(&name, "other".into(), PutMode::Create.into()).await;
            assert!(matches!(created, Err(Error::AlreadyExists { .. })));
            assert_eq!(store.get_range(&name, 2..4).await.unwrap(), "23");
            store.put(&Path::from("logs2/second"), "1".into()).await.unwrap();
            let listed: Vec<_> = store.list(Some(&Path::from("logs"))).try_collect().await.unwrap();
            assert_eq!(listed.len(), 1);
            store.delete(&name).await.unwrap();
            let top = store.list_with_delimiter(None).await.unwrap();
            assert_eq!(top.common_prefixes, [Path::from("logs2")]);
        });
    });
    ended.unwrap();
}
