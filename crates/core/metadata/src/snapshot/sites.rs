//! What links have recorded since feature level 5. The older parts of a snapshot have no place for
//! it.

use std::{ops::Range, sync::Arc};

use serde::{Deserialize, Serialize};
use walrus_types::TopicId;

use crate::{
    Metadata,
    link::{Demotion, SiteRole},
};

#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct SitesImage {
    /// By the name of the link.
    roles: Vec<(String, SiteRole)>,
    demotions: Vec<(TopicId, Demotion)>,
    own_schema_ids: Option<Range<i32>>,
}

impl Metadata {
    pub(super) fn sites_image(&self) -> SitesImage {
        let mut image =
            SitesImage { own_schema_ids: self.schemas.own_ids.clone(), ..SitesImage::default() };
        for (name, link) in &self.links.by_name {
            image.roles.extend(link.role.map(|role| (name.clone(), role)));
        }
        for topic in self.topics() {
            if let Some(linked) = topic.linked()
                && linked.demotion != Demotion::default()
            {
                image.demotions.push((topic.id, linked.demotion.clone()));
            }
        }
        image
    }

    /// Returns `None` if the image names a link or a linked topic that does not exist.
    pub(super) fn set_sites(&mut self, image: SitesImage) -> Option<()> {
        for (name, role) in image.roles {
            let link = Arc::make_mut(&mut self.links).by_name.get_mut(&name)?;
            Arc::make_mut(link).role = Some(role);
        }
        for (id, demotion) in image.demotions {
            let topic = Arc::make_mut(self.topics.get_mut(&id)?);
            Arc::make_mut(topic.linked.as_mut()?).demotion = demotion;
        }
        Arc::make_mut(&mut self.schemas).own_ids = image.own_schema_ids;
        Some(())
    }
}
