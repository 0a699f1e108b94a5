//! Finds the lifecycle rules of an S3 bucket that would delete or archive what Walrus writes.

use std::time::Duration;

use object_store::{
    aws::{AmazonS3, AwsAuthorizer},
    client::{HttpClient, HttpRequestBody},
    path::Path,
    signer::Signer as _,
};
use serde::{Deserialize, de::IgnoredAny};

use crate::BucketError;

/// Storage classes whose objects cannot be read at once.
const ARCHIVES: [&str; 2] = ["GLACIER", "DEEP_ARCHIVE"];

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Configuration {
    rule: Vec<Rule>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Rule {
    #[serde(rename = "ID")]
    id: String,
    status: String,
    prefix: String,
    filter: Filter,
    expiration: Action,
    transition: Vec<Action>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Filter {
    prefix: String,
    tag: Vec<IgnoredAny>,
    and: And,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct And {
    prefix: String,
    tag: Vec<IgnoredAny>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Action {
    days: Option<u64>,
    date: Option<String>,
    storage_class: String,
}

impl Rule {
    /// Whether the rule is in force for any object whose name begins with `folder`.
    fn applies_to(&self, folder: &str) -> bool {
        let Self { status, prefix, filter, .. } = self;
        // Walrus sets no tags, so a rule that asks for one matches none of its objects.
        let needs_tag = !filter.tag.is_empty() || !filter.and.tag.is_empty();
        let overlaps = |prefix: &str| folder.starts_with(prefix) || prefix.starts_with(folder);
        let prefixes = [prefix.as_str(), filter.prefix.as_str(), filter.and.prefix.as_str()];
        status == "Enabled" && !needs_tag && prefixes.into_iter().all(overlaps)
    }

    /// Says when the rule archives or deletes objects. `None` if it does neither.
    fn harm(&self) -> Option<String> {
        let id = &self.id;
        for transition in &self.transition {
            if ARCHIVES.contains(&transition.storage_class.as_str())
                && let Some(when) = transition.when()
            {
                return Some(format!("{id:?} archives its objects {when}"));
            }
        }
        let when = self.expiration.when()?;
        Some(format!("{id:?} deletes its objects {when}"))
    }
}

impl Action {
    /// When the action happens, in words. `None` if it has neither an age nor a date.
    fn when(&self) -> Option<String> {
        if let Some(days) = self.days {
            return Some(format!("after {days} days"));
        }
        self.date.as_ref().map(|date| format!("from {date} on"))
    }
}

/// Reads the lifecycle configuration as XML. `object_store` has no request for it.
pub(crate) async fn read(
    store: &AmazonS3,
    region: &str,
    client: &HttpClient,
) -> Result<String, BucketError> {
    let mut url =
        store.signed_url(http::Method::GET, &Path::default(), Duration::from_secs(1)).await?;
    url.set_query(Some("lifecycle"));
    let request = http::Request::get(url.as_str()).body(HttpRequestBody::empty());
    let mut request = request.map_err(|why| BucketError::of_cause(&why))?;
    let credential = store.credentials().get_credential().await?;
    AwsAuthorizer::new(&credential, "s3", region).try_authorize(&mut request, None)?;
    let response = client.execute(request).await.map_err(|why| BucketError::of_cause(&why))?;
    let status = response.status();
    let body = response.into_body().bytes().await.map_err(|why| BucketError::of_cause(&why))?;
    let body = String::from_utf8_lossy(&body);
    if body.contains("NoSuchLifecycleConfiguration") {
        return Ok("<none/>".into());
    }
    if status.is_success() && body.contains("LifecycleConfiguration") {
        return Ok(body.into());
    }
    Err(BucketError::of_response(&status.to_string(), &body, false))
}

/// What each rule does to the objects whose names begin with `folder`.
pub(crate) fn harms(xml: &str, folder: &str) -> Result<Vec<String>, BucketError> {
    let configuration = quick_xml::de::from_str::<Configuration>(xml)
        .map_err(|_unknown| BucketError::Failed("its response has an unknown form".into()))?;
    let applying = configuration.rule.iter().filter(|rule| rule.applies_to(folder));
    Ok(applying.filter_map(Rule::harm).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_rules_that_delete_or_archive_the_objects_are_named() {
        let expires = "<Expiration><Days>30</Days></Expiration>";
        let moves = |to| {
            format!("<Transition><Days>7</Days><StorageClass>{to}</StorageClass></Transition>")
        };
        for (status, filter, action, expected) in [
            ("Enabled", "<Filter/>", expires, Some("deletes its objects after 30 days")),
            (
                "Enabled",
                "<Prefix>wal</Prefix>",
                &moves("GLACIER"),
                Some("archives its objects after 7 days"),
            ),
            ("Enabled", "", &moves("STANDARD_IA"), None),
            ("Disabled", "", expires, None),
            ("Enabled", "<Filter><And><Prefix>logs/</Prefix></And></Filter>", expires, None),
            ("Enabled", "<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>", expires, None),
            (
                "Enabled",
                "",
                "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>",
                None,
            ),
        ] {
            let xml =
                format!("<L><Rule><ID>r</ID><Status>{status}</Status>{filter}{action}</Rule></L>");
            let expected = Vec::from_iter(expected.map(|what| format!("\"r\" {what}")));
            assert_eq!(harms(&xml, "walrus/id/").unwrap(), expected, "{xml}");
        }
    }
}
