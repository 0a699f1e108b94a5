//! Revoked certificates.

use axum::http::Uri;
use walrus_admin_api::{
    ApiError, Code,
    security::{RevocationList, RevocationRequest},
};
use walrus_metadata::security::{Change, Revoked};
use walrus_operator::Operator;

use super::{
    answer::{Answer, Live, Reply, Sent, parameters},
    users::change,
};

fn all(operator: &Operator) -> RevocationList {
    let mut list = RevocationList::default();
    for revoked in operator.broker.metadata().security().revoked() {
        match revoked {
            Revoked::Serial(serial) => list.serials.push(serial.clone()),
            Revoked::Role(subject) => list.subjects.push(subject.clone()),
        }
    }
    list
}

pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<RevocationList> {
    parameters(&uri, &[])?;
    Ok(Reply(all(&operator)))
}

pub(super) async fn alter(
    Live(operator): Live,
    Sent(RevocationRequest { serial, revoked }): Sent<RevocationRequest>,
) -> Answer<RevocationList> {
    let serial = walrus_tls::serial_number(&serial).ok_or_else(|| {
        ApiError::new(
            Code::BadRequest,
            format!("{serial:?} is not a serial number in hexadecimal digits"),
        )
        .hint("walrusctl tls show FILE prints that of a certificate")
    })?;
    if revoked && operator.certificates.as_ref().is_some_and(|own| own.shows(&serial)) {
        let why = format!("{} itself uses the certificate {serial}", operator.broker.identity.node);
        return Err(ApiError::new(Code::Refused, why).hint("give it a new one first").into());
    }
    change(&operator, vec![Change::SetRevoked(Revoked::Serial(serial), revoked)]).await?;
    Ok(Reply(all(&operator)))
}
