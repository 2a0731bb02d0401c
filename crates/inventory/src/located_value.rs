//! Values that know their place in the inventory file.

use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;
use std::ops::{Deref, Range};

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde::{Serialize, Serializer};
use serde_saphyr::Spanned;

use super::diagnostic::{Located, Location};
use super::model::Position;

/// A value and its place in the inventory file. Two are equal if their values are equal; the places do not matter.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(transparent)]
pub struct Spot<T> {
    /// The value.
    pub value: T,
    /// The bytes of the file that it was read from. For an alias, the bytes of the anchored text.
    #[serde(skip)]
    pub span: Range<usize>,
    /// Where it begins.
    #[serde(skip)]
    pub place: Position,
}

impl<T> Spot<T> {
    /// A value at these bytes, whose line is not known.
    pub(super) fn new(value: T, span: Range<usize>) -> Self {
        Self { value, span, place: Position::default() }
    }

    /// Another value at the same place.
    pub(super) fn with<U>(&self, value: impl Into<U>) -> Spot<U> {
        Spot { value: value.into(), span: self.span.clone(), place: self.place }
    }
}

impl<T> Located for Spot<T> {
    fn location(&self) -> Location {
        self.span.location()
    }
}

/// The value without its place.
pub(super) fn value<T: Clone>(spot: &Spot<T>) -> T {
    spot.value.clone()
}

impl<T> Deref for Spot<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T: PartialEq> PartialEq for Spot<T> {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Spot<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let spanned = Spanned::<T>::deserialize(deserializer)?;
        Ok(Self {
            span: byte_range(&spanned.defined),
            place: Position { line: spanned.defined.line(), column: spanned.defined.column() },
            value: spanned.value,
        })
    }
}

/// The bytes that a parser location covers. If the parser does not know them, an empty range at the start of the file.
pub(super) fn byte_range(location: &serde_saphyr::Location) -> Range<usize> {
    let span = location.span();
    let index = |number: Option<u64>| usize::try_from(number.unwrap_or(0)).unwrap_or(0);
    let start = index(span.byte_offset());
    start..start.saturating_add(index(span.byte_len()))
}

impl<T: JsonSchema> JsonSchema for Spot<T> {
    fn inline_schema() -> bool {
        T::inline_schema()
    }

    fn schema_name() -> Cow<'static, str> {
        T::schema_name()
    }

    fn schema_id() -> Cow<'static, str> {
        T::schema_id()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        T::json_schema(generator)
    }
}

/// A mapping whose keys are the user's own names, in the order of the file.
#[derive(Debug, Clone, PartialEq)]
pub struct Entries<T, K = Spot<String>>(pub Vec<(K, T)>);

impl<T> Default for Entries<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> Entries<T> {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Names and values in the order of the file.
    pub fn iter(&self) -> impl Iterator<Item = (&Spot<String>, &T)> {
        self.0.iter().map(|(name, value)| (name, value))
    }

    /// Where this name is written.
    pub(super) fn span_of(&self, name: &str) -> Range<usize> {
        self.iter().find(|(key, _)| key.value == name).map_or(0..0, |(key, _)| key.span.clone())
    }

    /// The value with this name.
    pub fn get(&self, name: &str) -> Option<&T> {
        self.iter().find(|(key, _)| key.value == name).map(|(_, value)| value)
    }
}

impl<T: Serialize> Serialize for Entries<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

impl<'de, T: Deserialize<'de>, K: Deserialize<'de>> Deserialize<'de> for Entries<T, K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(EntriesVisitor(PhantomData))
    }
}

struct EntriesVisitor<T, K>(PhantomData<(T, K)>);

impl<'de, T: Deserialize<'de>, K: Deserialize<'de>> Visitor<'de> for EntriesVisitor<T, K> {
    type Value = Entries<T, K>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a mapping")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect::<Result<_, _>>().map(Entries)
    }
}

impl<T: JsonSchema> JsonSchema for Entries<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        format!("Entries_of_{}", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let value = generator.subschema_for::<T>();
        json_schema!({"type": "object", "additionalProperties": value})
    }
}
