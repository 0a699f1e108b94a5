//! The object stores that belong to the machine.
//!
//! This is the part of `walrus-host` that needs the large library `object_store`. It is a crate of
//! its own so that the programs of operators do not compile that library.

use std::{path::Path, sync::Arc};

use object_store::{ObjectStore, local::LocalFileSystem};
use walrus_host::machine::simulated;

/// The bucket of this name, if the machine provides it. It needs no credentials and has no lifecycle
/// rules. `None` means that the bucket is reached over HTTP.
pub fn provided(name: &str) -> Option<Arc<dyn ObjectStore>> {
    let store = simulated()?.bucket(name).downcast();
    Some(*store.expect("a machine returns an object store"))
}

/// A store whose objects are the files below `path`.
///
/// # Errors
/// The directory cannot be used. A simulated machine has no such stores.
pub fn in_dir(path: &Path) -> object_store::Result<Arc<dyn ObjectStore>> {
    if simulated().is_some() {
        let source = "a simulated machine has no buckets in directories: use s3://NAME".into();
        return Err(object_store::Error::NotSupported { source });
    }
    let store = LocalFileSystem::new_with_prefix(path)?;
    Ok(Arc::new(store.with_fsync(true).with_automatic_cleanup(false)))
}
