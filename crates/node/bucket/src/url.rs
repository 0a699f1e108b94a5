//! The URL of a bucket.

use std::{fmt, str::FromStr};

use crate::BucketError;

/// The kinds of stores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scheme {
    S3,
    Gcs,
    Azure,
    Folder,
}

const SCHEMES: [(&str, Scheme); 4] =
    [("s3", Scheme::S3), ("gs", Scheme::Gcs), ("az", Scheme::Azure), ("file", Scheme::Folder)];
const URL_BYTES_MAX: usize = 900;

/// A bucket, container or folder, with a prefix. It has no credentials.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Url {
    pub(crate) scheme: Scheme,
    /// Empty for a folder.
    pub(crate) bucket: String,
    /// Without a slash at either end.
    pub(crate) prefix: String,
}

impl Url {
    pub fn is_folder(&self) -> bool {
        self.scheme == Scheme::Folder
    }

    /// The whole key of a name below the prefix.
    pub(crate) fn key(&self, name: &str) -> String {
        if self.prefix.is_empty() { name.into() } else { format!("{}/{name}", self.prefix) }
    }

    /// What the credentials of the nodes must allow, in the terms of the store.
    pub fn rights(&self) -> String {
        let allow = |actions: &[&str], of: String| serde_json::json!({"Effect": "Allow", "Action": actions, "Resource": format!("arn:aws:s3:::{of}")});
        match self.scheme {
            Scheme::S3 => {
                let on_objects =
                    ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload"];
                let all = [
                    allow(&["s3:ListBucket", "s3:GetLifecycleConfiguration"], self.bucket.clone()),
                    allow(&on_objects, format!("{}/{}", self.bucket, self.key("*"))),
                ];
                format!(
                    "this policy: {}",
                    serde_json::json!({"Version": "2012-10-17", "Statement": all})
                )
            }
            Scheme::Gcs => "the role roles/storage.objectUser on the bucket.".into(),
            Scheme::Azure => "the role Storage Blob Data Contributor on the container.".into(),
            Scheme::Folder => "to read and write the directory.".into(),
        }
    }
}

impl FromStr for Url {
    type Err = BucketError;

    fn from_str(given: &str) -> Result<Self, BucketError> {
        // The text is not repeated, because it may have a secret.
        let refuse = |why: &str| Err(BucketError::Setup(format!("the URL is invalid: {why}")));
        let split = given.trim().split_once("://").and_then(|(scheme, rest)| {
            let known = SCHEMES.iter().find(|(name, _)| name.eq_ignore_ascii_case(scheme))?;
            Some((known.1, rest))
        });
        let Some((scheme, rest)) = split else {
            return refuse(
                "use s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///DIRECTORY",
            );
        };
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let prefix = prefix.trim_end_matches('/');
        let is_name = |sign: char| sign.is_ascii_alphanumeric() || "._-".contains(sign);
        let is_plain = |part: &str| {
            !matches!(part, "" | "." | "..") && !part.contains(|sign: char| sign.is_control())
        };
        if scheme != Scheme::Folder && (bucket.contains(['@', ':']) || rest.contains('?')) {
            refuse("credentials and the endpoint belong into the environment of walrusd")
        } else if scheme == Scheme::Folder && (!bucket.is_empty() || prefix.is_empty()) {
            refuse("a directory needs an absolute path, like file:///mnt/backup")
        } else if scheme != Scheme::Folder && (bucket.is_empty() || !bucket.chars().all(is_name)) {
            refuse("the name of a bucket has only letters, digits, dots, hyphens and underscores")
        } else if given.len() > URL_BYTES_MAX
            || !(prefix.is_empty() || prefix.split('/').all(is_plain))
        {
            refuse("its path is too long, or has an empty part, . or ..")
        } else {
            Ok(Self { scheme, bucket: bucket.into(), prefix: prefix.into() })
        }
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = SCHEMES.iter().find(|(_, known)| *known == self.scheme);
        let slash = if self.prefix.is_empty() { "" } else { "/" };
        let scheme = scheme.map_or("", |(name, _)| name);
        write!(f, "{scheme}://{}{slash}{}", self.bucket, self.prefix)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_has_one_spelling_and_never_a_secret() {
        for (given, expected) in [
            (" S3://logs/a/b/\r\n", Ok("s3://logs/a/b")),
            ("gs://logs/", Ok("gs://logs")),
            ("file:///mnt/my backup/", Ok("file:///mnt/my backup")),
            ("/mnt/backup", Err("use s3://")),
            ("file://backup", Err("absolute path")),
            ("file:///", Err("absolute path")),
            ("s3://key:hunter2@logs", Err("environment")),
            ("az://logs/a?sig=hunter2", Err("environment")),
            ("s3://logs/a/../b", Err("empty part")),
            ("s3:///a", Err("name of a bucket")),
        ] {
            match (given.parse::<Url>().map_err(|why| why.to_string()), expected) {
                (Ok(url), Ok(text)) => assert_eq!(url.to_string(), text),
                (Err(why), Err(text)) => assert!(why.contains(text) && !why.contains("hunter2")),
                (found, _) => panic!("{given}: {found:?}"),
            }
        }
    }
}
