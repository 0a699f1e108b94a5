//! The prefix of a bucket, as the operator has typed it.
//!
//! Version 0.2.0 percent-encoded some of its characters, such as `~` and all beyond ASCII. Where only
//! that form has objects, it stays in use.

use std::sync::Arc;

use futures::TryStreamExt as _;
use object_store::{ObjectStore, Result, path::Path, prefix::PrefixStore};
use tokio::sync::OnceCell;

use crate::BucketError;

#[derive(Debug)]
pub(crate) struct Prefixed {
    whole: Arc<dyn ObjectStore>,
    typed: String,
    chosen: OnceCell<PrefixStore<Arc<dyn ObjectStore>>>,
}

impl Prefixed {
    pub(crate) fn new(whole: Arc<dyn ObjectStore>, prefix: &str) -> Arc<Self> {
        Arc::new(Self { whole, typed: prefix.into(), chosen: OnceCell::new() })
    }

    /// The part of the store below the prefix.
    pub(crate) async fn get(&self) -> Result<&impl ObjectStore> {
        let choose = async || Ok(PrefixStore::new(Arc::clone(&self.whole), self.choose().await?));
        self.chosen.get_or_try_init(choose).await
    }

    async fn choose(&self) -> Result<Path> {
        let typed = Path::parse(&self.typed)?;
        let encoded = Path::from(self.typed.as_str());
        if typed == encoded {
            return Ok(typed);
        }
        // A policy may allow only one of the two.
        match (self.is_used(&typed).await, self.is_used(&encoded).await) {
            (Ok(true), _) | (Ok(false), Ok(false) | Err(BucketError::Refused { .. })) => Ok(typed),
            (Ok(false) | Err(BucketError::Refused { .. }), Ok(true)) => Ok(encoded),
            (Err(why), _) | (_, Err(why)) => {
                Err(object_store::Error::Generic { store: "bucket", source: why.into() })
            }
        }
    }

    async fn is_used(&self, prefix: &Path) -> Result<bool, BucketError> {
        Ok(self.whole.list(Some(prefix)).try_next().await?.is_some())
    }
}

#[cfg(test)]
mod tests {
    use object_store::{ObjectStoreExt as _, memory::InMemory};

    use super::*;

    #[tokio::test]
    async fn a_prefix_is_used_as_typed_unless_an_earlier_version_has_encoded_it() -> Result<()> {
        for (existing, expected) in [("other", "~kö"), ("%7Ek%C3%B6", "%7Ek%C3%B6"), ("~kö", "~kö")]
        {
            let store = Arc::new(InMemory::new());
            store.put(&Path::parse(format!("{existing}/alive"))?, "".into()).await?;
            assert_eq!(Prefixed::new(store, "~kö").choose().await?.as_ref(), expected);
        }
        Ok(())
    }
}
