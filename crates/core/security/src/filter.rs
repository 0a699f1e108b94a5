//! Which rules an administrator means, in requests that list or delete rules.

use crate::rule::{Operation, PatternType, Permission, ResourceType, Rule};

/// The pattern types that a [`Filter`] selects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum PatternFilter {
    #[default]
    Any,
    /// Every rule that applies to a resource of the filter's name.
    Match,
    Only(PatternType),
}

/// Selects rules. `None` selects every value.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Filter {
    pub resource: Option<ResourceType>,
    pub name: Option<String>,
    pub pattern: PatternFilter,
    pub principal: Option<String>,
    pub host: Option<String>,
    pub operation: Option<Operation>,
    pub permission: Option<Permission>,
}

impl Filter {
    /// Whether the filter selects the rule.
    pub fn selects(&self, rule: &Rule) -> bool {
        let is =
            |filter: &Option<String>, value: &str| filter.as_deref().is_none_or(|f| f == value);
        self.resource
            .map_or(rule.resource != ResourceType::Subject, |wanted| wanted == rule.resource)
            && self.selects_name(rule)
            && is(&self.principal, &rule.principal)
            && is(&self.host, &rule.host)
            && self.operation.is_none_or(|wanted| wanted == rule.operation)
            && self.permission.is_none_or(|wanted| wanted == rule.permission)
    }

    fn selects_name(&self, rule: &Rule) -> bool {
        let Some(name) = self.name.as_deref() else {
            return match self.pattern {
                PatternFilter::Any | PatternFilter::Match => true,
                PatternFilter::Only(pattern) => pattern == rule.pattern,
            };
        };
        match self.pattern {
            PatternFilter::Any => name == rule.name,
            PatternFilter::Match => rule.covers(rule.resource, name),
            PatternFilter::Only(pattern) => pattern == rule.pattern && name == rule.name,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rule::{ANYONE, WILDCARD};

    #[test]
    fn a_filter_selects_by_name_as_its_pattern_type_says() {
        let rules = [
            (PatternType::Literal, "orders"),
            (PatternType::Literal, "*"),
            (PatternType::Prefixed, "ord"),
            (PatternType::Prefixed, "orders"),
            (PatternType::Literal, "other"),
        ];
        let only = PatternFilter::Only;
        for (pattern, name, expected) in [
            (PatternFilter::Any, None, "01234"),
            (PatternFilter::Any, Some("orders"), "03"),
            (PatternFilter::Match, Some("orders"), "0123"),
            (PatternFilter::Match, None, "01234"),
            (only(PatternType::Literal), Some("orders"), "0"),
            (only(PatternType::Literal), Some("*"), "1"),
            (only(PatternType::Prefixed), None, "23"),
        ] {
            let filter = Filter { pattern, name: name.map(str::to_owned), ..Filter::default() };
            let selected = rules.iter().enumerate().filter(|(_, (pattern, name))| {
                filter.selects(&Rule {
                    resource: ResourceType::Topic,
                    name: (*name).to_owned(),
                    pattern: *pattern,
                    principal: ANYONE.to_owned(),
                    host: WILDCARD.to_owned(),
                    operation: Operation::Read,
                    permission: Permission::Allow,
                })
            });
            let selected: String = selected.map(|(at, _)| at.to_string()).collect();
            assert_eq!(selected, expected, "{pattern:?} {name:?}");
        }
    }
}
