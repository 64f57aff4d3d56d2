//! Declares the states in views. Each is an enum in Rust, and a string in messages and in JSON.
//!
//! Invariant: a value from a newer node is kept as `Other`, and is written again as it came. For the same reason, the
//! schema of a state is a string that lists the known values in `x-extensible-enum` and `examples`. With `enum`, a
//! generated client would refuse a value that a later release adds.

use schemars::{Schema, json_schema};

/// Declares states with the word of each variant. No response has the variants after `only_in_clients`, so the schema
/// does not list them.
macro_rules! states {
    ($(
        $(#[$about:meta])*
        $name:ident { $($variant:ident = $word:literal,)+ }
        $(+ only_in_clients { $($own_variant:ident = $own_word:literal,)+ })?
    )+) => {$(
        $(#[$about])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum $name {
            $($variant,)+
            $($($own_variant,)+)?
            /// A value that this release does not know. It is empty if the message has none.
            Other(String),
        }

        impl $name {
            /// The words that nodes of this release send.
            pub const VALUES: &'static [&'static str] = &[$($word),+];

            /// Its word in messages and in JSON.
            pub fn as_str(&self) -> &str {
                match self {
                    $(Self::$variant => $word,)+
                    $($(Self::$own_variant => $own_word,)+)?
                    Self::Other(word) => word,
                }
            }
        }

        impl From<&str> for $name {
            fn from(word: &str) -> Self {
                match word {
                    $($word => Self::$variant,)+
                    $($($own_word => Self::$own_variant,)+)?
                    other => Self::Other(other.to_owned()),
                }
            }
        }

        impl Default for $name {
            fn default() -> Self {
                Self::Other(String::new())
            }
        }

        impl AsRef<str> for $name {
            fn as_ref(&self) -> &str {
                self.as_str()
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.pad(self.as_str())
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                <String as serde::Deserialize>::deserialize(deserializer).map(|word| word.as_str().into())
            }
        }

        impl schemars::JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> std::borrow::Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                $crate::output::states::open_schema(Self::VALUES)
            }
        }
    )+};
}

pub(crate) use states;

/// A string that is one of `values` in this release.
pub(crate) fn open_schema(values: &[&str]) -> Schema {
    json_schema!({ "type": "string", "x-extensible-enum": values, "examples": values })
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;
    use serde_json::json;

    use crate::jobs::states::{JobState, TaskState};
    use crate::jobs::views::Job;
    use crate::schedules::views::Schedule;
    use crate::schema;

    #[test]
    fn known_values_are_variants_and_keep_their_words() {
        for word in JobState::VALUES {
            let state = JobState::from(*word);
            assert!(!matches!(state, JobState::Other(_)), "{word}");
            assert_eq!(json!(state), *word);
        }
        assert_eq!(format!("{:<8}|", JobState::Queued), "queued  |");
    }

    #[test]
    fn unknown_value_survives_a_round_trip() {
        let job = Job::from(&v1::Job { state: "hibernating".to_owned(), ..v1::Job::default() });
        assert_eq!(job.state, JobState::Other("hibernating".to_owned()));

        let written = json!(job)["state"].clone();
        assert_eq!(written, "hibernating");
        assert_eq!(serde_json::from_value::<JobState>(written).unwrap(), job.state);
    }

    #[test]
    fn schema_lists_the_values_and_allows_others() {
        let optional = &schema::<Schedule>()["properties"]["lastResult"];
        assert_eq!(optional["x-extensible-enum"], json!(JobState::VALUES));
        for value in [json!("failed"), json!("hibernating"), json!(null)] {
            assert!(jsonschema::is_valid(optional, &value), "{value}");
        }
        assert!(!TaskState::VALUES.contains(&TaskState::Kept.as_str()));
    }
}
