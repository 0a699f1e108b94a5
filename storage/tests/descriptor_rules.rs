//! The limit of open files applies to the whole process, so this test has a program of its own.

use std::{io, thread, time::Duration};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use walrus_storage::disk::{Backend, Disk as _, OpenMode, RealDisk};

#[test]
fn whatever_a_running_log_opens_waits_for_a_descriptor() {
    let limit = getrlimit(Resource::Nofile);
    for backend in [Backend::Auto, Backend::Blocking] {
        let disk = RealDisk::new(backend);
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path();
        let path = &folder.path().join("file");
        disk.fill(path, 8_192, 8_192).unwrap();
        let mut writer = disk.group_writer(std::slice::from_ref(path), 1).unwrap();
        let waits = |what: &str, act: &mut dyn FnMut() -> io::Result<()>| {
            setrlimit(Resource::Nofile, Rlimit { current: Some(0), ..limit }).unwrap();
            let raises = thread::spawn(move || {
                thread::sleep(Duration::from_millis(30));
                setrlimit(Resource::Nofile, limit).unwrap();
            });
            let result = act();
            raises.join().unwrap();
            assert!(result.is_ok(), "{what} with {backend:?}: {result:?}");
        };
        waits("add_file", &mut || writer.add_file(path));
        waits("list", &mut || disk.list(dir).map(drop));
        waits("open", &mut || disk.open(path, OpenMode::Read).map(drop));
        waits("open_direct", &mut || disk.open_direct(path).map(drop));
        waits("open_past_cache", &mut || disk.open_past_cache(path).map(drop));
        waits("fill", &mut || disk.fill(path, 8_192, 8_192).map(drop));
        waits("zero", &mut || disk.zero(path, 0, 4_096));
        waits("sync_dir", &mut || disk.sync_dir(dir));
        waits("sync_dirs", &mut || disk.sync_dirs(&[dir.into()]));
        waits("remove_dir_all", &mut || disk.remove_dir_all(dir));
    }
}
