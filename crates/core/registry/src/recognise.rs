//! Finds the version that already has the schema of a request.
//!
//! Whatever Confluent's registry recognises must be recognised here. Otherwise a producer that
//! starts again fails, or makes its old schema the latest version.

use std::cell::OnceCell;

use walrus_metadata::schemas::{Schema, SubjectVersion};
use walrus_schema::{Format, Parsed, rounding::rounded};

use crate::{
    attachments::Attachments,
    candidate::{Candidate, WantedVersion},
    compile::{PrintDigest, parsed, sorted_references},
    view::Registry,
};

/// How the text and the references of a version can agree with those of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Likeness {
    /// They differ at most in layout.
    Exact,
    /// They also differ in an order that has no meaning.
    Normalized,
    /// The version refers to the Avro types that the request has in its text, as the schema of a
    /// generated class does.
    Inlined,
    /// The version was stored by release 0.3, which rounded long numbers.
    Rounded,
}

/// The prints of a schema with long numbers, as release 0.3 has made them.
struct RoundedPrints {
    print: String,
    normal: String,
    normal_digest: PrintDigest,
}

impl RoundedPrints {
    /// Returns `None` if no number is rounded, or if that release has rejected one.
    fn of(schema: &Parsed) -> Option<Self> {
        let print = rounded(&schema.print).filter(|print| *print != schema.print)?;
        let normal = rounded(&schema.normal)?;
        Some(Self { print, normal_digest: PrintDigest::of(&normal), normal })
    }
}

/// The schema of a request, ready to be compared with many versions of one subject.
pub(crate) struct Search<'a> {
    registry: Registry<'a>,
    subject: &'a str,
    sent: &'a Schema,
    /// It is `None` if the text cannot be parsed. An imported version may still have that text.
    candidate: Option<&'a Candidate>,
    print: OnceCell<PrintDigest>,
    normal: OnceCell<PrintDigest>,
    rounded: OnceCell<Option<RoundedPrints>>,
}

impl<'a> Search<'a> {
    pub(crate) const fn new(
        registry: Registry<'a>,
        subject: &'a str,
        sent: &'a Schema,
        candidate: Option<&'a Candidate>,
    ) -> Self {
        Self {
            registry,
            subject,
            sent,
            candidate,
            print: OnceCell::new(),
            normal: OnceCell::new(),
            rounded: OnceCell::new(),
        }
    }

    /// The one of `places` that a look-up finds. Any version that is the same after normalisation
    /// will do, whatever the request says, because it encodes records in the same way.
    pub(crate) fn looked_up<'p>(
        &self,
        places: &'p [SubjectVersion],
        wanted: WantedVersion,
    ) -> Option<&'p SubjectVersion> {
        let mut attachments = vec![Attachments::of(self.sent)];
        attachments.extend(self.configured_attachments());
        let likenesses =
            [Likeness::Exact, Likeness::Normalized, Likeness::Inlined, Likeness::Rounded];
        self.find_preferring(self.number_of(wanted), places, &likenesses, &attachments)
    }

    /// The one of the `live` versions, the newest first, that a registration would only repeat.
    ///
    /// A client rolls back to an old schema by asking for the latest version, or for the next one.
    pub(crate) fn repeated<'p>(
        &self,
        live: &'p [SubjectVersion],
        wanted: WantedVersion,
    ) -> Option<&'p SubjectVersion> {
        let has_defaults = self.registry.configured(self.subject, &Attachments::default())
            != Attachments::default();
        let mut attachments = Vec::new();
        // A new default in the config must lead to a version that has it.
        if !has_defaults {
            attachments.push(Attachments::of(self.sent));
        }
        attachments.extend(self.configured_attachments());

        let mut likenesses = vec![Likeness::Exact];
        // Confluent's registry compares Avro schemas as trees, so the order of properties never counts.
        let normalizes = self.candidate.is_some_and(|candidate| candidate.normalizes);
        if normalizes || self.is_avro() {
            likenesses.push(Likeness::Normalized);
        }
        likenesses.push(Likeness::Inlined);
        if wanted == WantedVersion::Latest {
            return self.find(live.get(..1)?, &likenesses, &attachments);
        }
        let number = self.number_of(wanted);
        if number == Some(self.registry.next_version(self.subject)) {
            return None;
        }
        likenesses.push(Likeness::Rounded);
        let known = self.find_preferring(number, live, &likenesses, &attachments);
        if known.is_none() && (self.registry.frozen)().is_some() {
            // The schemas are copies from another registry, so they lack what this one would add.
            return self.looked_up(live, wanted);
        }
        known
    }

    /// The version that the request names, in its own field or in the metadata.
    fn number_of(&self, wanted: WantedVersion) -> Option<i32> {
        wanted.number().or_else(|| Attachments::of(self.sent).version())
    }

    /// What a registration would store: now, and before there was anything to inherit.
    fn configured_attachments(&self) -> Vec<Attachments> {
        let inherited = self.candidate.map(|candidate| Attachments::of(&candidate.as_stored));
        let own = self.registry.configured(self.subject, &Attachments::of(self.sent));
        inherited.into_iter().chain([own]).collect()
    }

    /// After a rollback several versions have one schema, so the version `number` is tried first.
    fn find_preferring<'p>(
        &self,
        number: Option<i32>,
        places: &'p [SubjectVersion],
        likenesses: &[Likeness],
        attachments: &[Attachments],
    ) -> Option<&'p SubjectVersion> {
        if let Some(named) = places.iter().find(|(_, version)| Some(*version) == number)
            && let Some(found) = self.find(std::slice::from_ref(named), likenesses, attachments)
        {
            return Some(found);
        }
        self.find(places, likenesses, attachments)
    }

    /// An earlier likeness wins, then an earlier one of `attachments`, and then an earlier place.
    fn find<'p>(
        &self,
        places: &'p [SubjectVersion],
        likenesses: &[Likeness],
        attachments: &[Attachments],
    ) -> Option<&'p SubjectVersion> {
        let wanted: Vec<_> =
            attachments.iter().map(|both| both.clone().with_version(None)).collect();
        let mut ranked = Vec::new();
        for place in places {
            let Some(known) = self.registry.schema_at(place) else { continue };
            let theirs = Attachments::of(known).with_version(None);
            if known.format == self.sent.format
                && let Some(rank) = wanted.iter().position(|ours| *ours == theirs)
            {
                ranked.push((rank, place, known));
            }
        }
        ranked.sort_by_key(|(rank, ..)| *rank);
        for likeness in likenesses {
            for (_, place, known) in &ranked {
                if self.is_like(known, *likeness) {
                    return Some(place);
                }
            }
        }
        None
    }

    fn is_like(&self, known: &Schema, likeness: Likeness) -> bool {
        let Some(Candidate { parsed: ours, .. }) = self.candidate else {
            return known.text == self.sent.text && self.has_same_references(known);
        };
        let normal_digest = |digest: &PrintDigest| digest.with(&sorted_references(known), known);
        match likeness {
            Likeness::Exact => {
                let print = self.print.get_or_init(|| PrintDigest::of(&ours.print));
                self.has_same_references(known)
                    && (known.text == self.sent.text
                        || known.identity == print.with(&known.references, known)
                        || (known.normal.is_none() && self.has_print(known, &ours.print)))
            }
            Likeness::Normalized => {
                let normal = self.normal.get_or_init(|| PrintDigest::of(&ours.normal));
                self.has_same_references(known) && known.normal == Some(normal_digest(normal))
            }
            Likeness::Inlined => {
                self.is_avro()
                    && self.sent.references.is_empty()
                    && !known.references.is_empty()
                    && parsed(self.registry.state, self.subject, known)
                        .is_ok_and(|theirs| theirs.resolved(true) == Some(&ours.normal))
            }
            Likeness::Rounded if self.sent.format == Format::Protobuf.name() => false,
            Likeness::Rounded => {
                let Some(prints) = self.rounded.get_or_init(|| RoundedPrints::of(ours)) else {
                    return false;
                };
                // An import has kept its text, so only its digests are those of rounded numbers.
                known.normal == Some(normal_digest(&prints.normal_digest))
                    && self.has_same_references(known)
                    && (known.text == prints.print
                        || known.text == prints.normal
                        || self.has_print(known, &ours.print))
            }
        }
    }

    /// A text that could not be parsed at its import has no digest of its print. A later release may
    /// be able to parse it.
    fn has_print(&self, known: &Schema, print: &str) -> bool {
        parsed(self.registry.state, self.subject, known).is_ok_and(|theirs| theirs.print == print)
    }

    /// The order of references does not count, and neither does the way in which a context is written.
    fn has_same_references(&self, known: &Schema) -> bool {
        let targets = |schema: &Schema| {
            let names = schema.references.iter().map(|reference| reference.name.clone());
            let mut targets: Vec<_> = names.zip(schema.needs(self.subject)).collect();
            targets.sort();
            targets
        };
        known.references.len() == self.sent.references.len() && targets(known) == targets(self.sent)
    }

    fn is_avro(&self) -> bool {
        self.sent.format == Format::Avro.name()
    }
}
