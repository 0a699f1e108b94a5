//! UpdateFeatures, versions 0 to 2: finalises the cluster's feature level. Kafka's tools see it as
//! the feature `walrus.version`. It cannot be lowered.

use std::sync::Arc;

use walrus_metadata::{Feature, FeatureLevel, features::CONFIG};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        UpdateFeaturesRequest, UpdateFeaturesResponse, update_features_request::FeatureUpdateKey,
        update_features_response::UpdatableFeatureResult,
    },
};

use crate::{
    Frontend,
    api::{Head, versions::KAFKA_FEATURES},
    codes::Refusal,
    net::replies::Reply,
};

/// The first version without a result for each feature.
const TOGETHER_SINCE: i16 = 2;

/// Finalises the feature level.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: &UpdateFeaturesRequest,
) -> Reply {
    let done = update(frontend, request).await;
    head.ready(&response(head.version, &request.feature_updates, done))
}

/// As in Kafka, one invalid update fails the request, and none of the others is made.
async fn update(frontend: &Frontend, request: &UpdateFeaturesRequest) -> Result<(), Refusal> {
    let finalized = frontend.broker.metadata().features().level();
    let mut highest = None;
    for update in &request.feature_updates {
        let level = wanted(update, finalized)
            .map_err(|why| Refusal::new(ResponseError::InvalidUpdateVersion, why.to_string()))?;
        highest = highest.max(Some(level));
    }
    let Some(level) = highest else { return Ok(()) };
    let operators = frontend.operators().map_err(|why| Refusal::from(&why))?;
    operators.finish_upgrade(level, request.validate_only).await.map_err(|why| Refusal::from(&why))
}

/// Why a feature level cannot be finalised.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
enum InvalidLevel {
    #[error("unknown feature {0}: kafka-features describe lists those that Walrus has")]
    UnknownFeature(String),
    #[error("{0} has only the level {1} in Walrus, whose own upgrades are those of {CONFIG}")]
    OtherLevel(&'static str, i16),
    #[error(
        "{CONFIG} {0} is not supported: this node supports levels up to {newest}; upgrade all \
         nodes first",
        newest = FeatureLevel::NEWEST
    )]
    TooNew(u16),
    #[error("{CONFIG} is {0} and cannot be lowered")]
    Lower(FeatureLevel),
}

/// The requested level, if this version of Walrus can finalise it.
fn wanted(update: &FeatureUpdateKey, finalized: FeatureLevel) -> Result<u16, InvalidLevel> {
    if let Some(feature) = KAFKA_FEATURES.iter().find(|feature| *update.feature == *feature.name) {
        if update.max_version_level != feature.level {
            return Err(InvalidLevel::OtherLevel(feature.name, feature.level));
        }
        // These come with a level of Walrus. No later one is finalised for them.
        let needed = feature.comes_with.map_or(FeatureLevel::FIRST, Feature::since);
        return Ok(needed.max(finalized).0);
    }
    if *update.feature != *CONFIG {
        return Err(InvalidLevel::UnknownFeature(update.feature.to_string()));
    }
    match u16::try_from(update.max_version_level) {
        Ok(level) if level > FeatureLevel::NEWEST.0 => Err(InvalidLevel::TooNew(level)),
        Ok(level) if level >= finalized.0 => Ok(level),
        Ok(_) | Err(_) => Err(InvalidLevel::Lower(finalized)),
    }
}

fn response(
    version: i16,
    updates: &[FeatureUpdateKey],
    done: Result<(), Refusal>,
) -> UpdateFeaturesResponse {
    let mut response = UpdateFeaturesResponse::default().with_error_message(None);
    if let Err(why) = done {
        return response.with_error_code(why.code.code()).with_error_message(why.words());
    }
    if version < TOGETHER_SINCE {
        for update in updates {
            let result = UpdatableFeatureResult::default().with_feature(update.feature.clone());
            response.results.push(result.with_error_message(None));
        }
    }
    response
}

#[cfg(test)]
mod tests {
    use walrus_wire::{kafka_protocol::protocol::StrBytes, response as wire};

    use super::*;

    #[test]
    fn only_supported_levels_from_the_current_one_on_can_be_finalised() {
        for (name, level, finalized, expected) in [
            (CONFIG, 2, 1, Ok(2)),
            (CONFIG, 2, 2, Ok(2)),
            (CONFIG, 1, 2, Err("cannot be lowered")),
            (CONFIG, 0, 1, Err("cannot be lowered")),
            (CONFIG, -1, 1, Err("cannot be lowered")),
            (CONFIG, 6, 1, Err("up to 5")),
            ("transaction.version", 2, 1, Ok(2)),
            ("transaction.version", 2, 3, Ok(3)),
            ("transaction.version", 1, 2, Err("only the level 2")),
            ("metadata.version", 30, 1, Ok(1)),
            ("metadata.version", 29, 4, Err("only the level 30")),
            ("luck.version", 2, 1, Err("unknown feature luck.version")),
        ] {
            let update = FeatureUpdateKey::default()
                .with_feature(StrBytes::from_static_str(name))
                .with_max_version_level(level);
            let found = wanted(&update, FeatureLevel(finalized));
            match expected {
                Ok(level) => assert_eq!(found, Ok(level)),
                Err(words) => {
                    let why = found.unwrap_err().to_string();
                    assert!(why.contains(words), "{why}");
                }
            }
        }
    }

    #[test]
    fn an_error_fails_the_whole_request_in_every_version() {
        let updates = [FeatureUpdateKey::default()];
        for (version, results) in [(0, 1), (1, 1), (2, 0)] {
            let refused = Refusal::new(ResponseError::InvalidUpdateVersion, "why");
            for (done, expected) in [(Ok(()), (0, results)), (Err(refused), (95, 0))] {
                let response = response(version, &updates, done);
                wire::encode(1, version, &response).unwrap();
                assert_eq!((response.error_code, response.results.len()), expected);
            }
        }
    }
}
