//! Changes who may do what: ACLs, and the passwords of users for SCRAM.

use std::collections::BTreeMap;

use walrus_login::{Mechanism, Secret, credential};
use walrus_security::Rule;
use walrus_wire::kafka_protocol::messages::{
    AlterUserScramCredentialsRequest, CreateAclsRequest, DeleteAclsRequest,
    DescribeUserScramCredentialsRequest,
    alter_user_scram_credentials_request::{ScramCredentialDeletion, ScramCredentialUpsertion},
    create_acls_request::AclCreation,
    delete_acls_request::DeleteAclsFilter,
};

use crate::{client::Client, error::Error, topics::text};

impl Client {
    /// Adds ACLs. Those that exist stay as they are.
    ///
    /// # Errors
    /// [`Error`], of the first rule that has one. Others may have been added.
    pub async fn create_acls(&self, rules: &[Rule]) -> Result<(), Error> {
        let creations = rules.iter().map(|rule| {
            AclCreation::default()
                .with_resource_type(rule.resource.code())
                .with_resource_name(text(&rule.name))
                .with_resource_pattern_type(rule.pattern.code())
                .with_principal(text(&rule.principal))
                .with_host(text(&rule.host))
                .with_operation(rule.operation.code())
                .with_permission_type(rule.permission.code())
        });
        let request = CreateAclsRequest::default().with_creations(creations.collect());
        let response = self.ask_any(&request).await?;
        for (index, rule) in rules.iter().enumerate() {
            let result = response.results.get(index).ok_or_else(|| Error::missing(about(rule)))?;
            Error::check(result.error_code, result.error_message.as_deref(), || about(rule))?;
        }
        Ok(())
    }

    /// Removes exactly these ACLs, if they exist.
    ///
    /// # Errors
    /// [`Error`], of the first rule that has one. Others may have been removed.
    pub async fn delete_acls(&self, rules: &[Rule]) -> Result<(), Error> {
        let filters = rules.iter().map(|rule| {
            DeleteAclsFilter::default()
                .with_resource_type_filter(rule.resource.code())
                .with_resource_name_filter(Some(text(&rule.name)))
                .with_pattern_type_filter(rule.pattern.code())
                .with_principal_filter(Some(text(&rule.principal)))
                .with_host_filter(Some(text(&rule.host)))
                .with_operation(rule.operation.code())
                .with_permission_type(rule.permission.code())
        });
        let request = DeleteAclsRequest::default().with_filters(filters.collect());
        let response = self.ask_any(&request).await?;
        for (index, rule) in rules.iter().enumerate() {
            let result = response.filter_results.get(index);
            let result = result.ok_or_else(|| Error::missing(about(rule)))?;
            Error::check(result.error_code, result.error_message.as_deref(), || about(rule))?;
            for matched in &result.matching_acls {
                Error::check(matched.error_code, matched.error_message.as_deref(), || about(rule))?;
            }
        }
        Ok(())
    }

    /// Sets the password of a user for one mechanism. Only its salted form is sent.
    ///
    /// # Errors
    /// [`Error`]; `UNACCEPTABLE_CREDENTIAL` for too few or too many iterations.
    pub async fn set_password(
        &self,
        user: &str,
        mechanism: Mechanism,
        password: &Secret,
        iterations: u16,
    ) -> Result<(), Error> {
        let salt = uuid::Uuid::new_v4().into_bytes().to_vec();
        let salted = credential::salted(mechanism, password.expose(), &salt, iterations.into());
        let upsertion = ScramCredentialUpsertion::default()
            .with_name(text(user))
            .with_mechanism(mechanism.code())
            .with_iterations(iterations.into())
            .with_salt(salt.into())
            .with_salted_password(salted.into());
        let request = AlterUserScramCredentialsRequest::default().with_upsertions(vec![upsertion]);
        self.alter_user(user, &request).await
    }

    /// Removes the password of a user for one mechanism.
    ///
    /// # Errors
    /// [`Error`]; `RESOURCE_NOT_FOUND` if there is none.
    pub async fn delete_password(&self, user: &str, mechanism: Mechanism) -> Result<(), Error> {
        let deletion = ScramCredentialDeletion::default()
            .with_name(text(user))
            .with_mechanism(mechanism.code());
        let request = AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion]);
        self.alter_user(user, &request).await
    }

    async fn alter_user(
        &self,
        user: &str,
        request: &AlterUserScramCredentialsRequest,
    ) -> Result<(), Error> {
        let about = || format!("user {user}");
        let response = self.ask_any(request).await?;
        let result = response.results.first().ok_or_else(|| Error::missing(about()))?;
        Error::check(result.error_code, result.error_message.as_deref(), about)
    }

    /// The mechanisms for which each user has a password, with the iterations of each.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn mechanisms(&self) -> Result<BTreeMap<String, BTreeMap<Mechanism, i32>>, Error> {
        let request = DescribeUserScramCredentialsRequest::default().with_users(None);
        let response = self.ask_any(&request).await?;
        Error::check(response.error_code, response.error_message.as_deref(), || "users".into())?;
        let mut users = BTreeMap::new();
        for result in &response.results {
            let known = result.credential_infos.iter().filter_map(|credential| {
                Some((Mechanism::from_code(credential.mechanism)?, credential.iterations))
            });
            users.insert(result.user.to_string(), known.collect());
        }
        Ok(users)
    }
}

fn about(rule: &Rule) -> String {
    format!("the ACL of {} for {} {}", rule.principal, rule.resource, rule.name)
}
