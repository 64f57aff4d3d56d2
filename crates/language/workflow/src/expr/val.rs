//! The values that expressions and tasks work on: JSON with shared parts, so that passing a value is cheap. Every array
//! and object stores its size and depth, so that reading them is cheap too.

pub(crate) mod packing;
pub(crate) mod weighing;

use std::fmt;
use std::sync::Arc;

use fleet_core::text::cut;
use indexmap::IndexMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use super::meter::{self, Budget, Limit, VALUE_DEPTH_MAX};

/// Keys and values of an object in the order of insertion.
pub(super) type Members = IndexMap<Arc<str>, Val>;

/// A JSON value that is cheap to clone.
#[derive(Clone, Debug, Default)]
pub enum Val {
    /// `null`.
    #[default]
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// An integer.
    Int(i64),
    /// An integer above the range of `Int`. Arithmetic converts it to a float.
    Unsigned(u64),
    /// Any other number.
    Float(f64),
    /// Text.
    Str(Arc<str>),
    /// An array.
    Arr(Arc<Array>),
    /// An object.
    Obj(Arc<Object>),
}

/// An array with its size.
#[derive(Clone, Debug, Default)]
pub struct Array {
    items: Vec<Val>,
    bytes: u64,
    depth: u32,
}

/// An object with its size.
#[derive(Clone, Debug, Default)]
pub struct Object {
    members: Members,
    bytes: u64,
    depth: u32,
}

const SCALAR_BYTES: u64 = 16;
const MEMBER_BYTES: u64 = 32;

impl Array {
    pub(super) fn items(&self) -> &[Val] {
        &self.items
    }

    /// Adds an item without counting it towards the budget.
    fn push(&mut self, item: Val) {
        self.bytes = self.bytes.saturating_add(item.bytes());
        self.depth = self.depth.max(item.depth() + 1);
        self.items.push(item);
    }

    /// Takes an item out so that it can be changed without a copy. `null` takes its place until it is put back. `None`
    /// if the index is out of range.
    pub(super) fn take(&mut self, index: usize) -> Option<Val> {
        let item = std::mem::take(self.items.get_mut(index)?);
        self.bytes = self.bytes.saturating_sub(item.bytes()).saturating_add(SCALAR_BYTES);
        Some(item)
    }

    /// Replaces or removes an item. The array is extended with `null` if necessary.
    pub(super) fn put(&mut self, index: usize, item: Option<Val>) {
        while self.items.len() <= index {
            self.push(Val::Null);
        }
        self.bytes = self.bytes.saturating_sub(self.items[index].bytes());
        match item {
            Some(item) => {
                self.bytes = self.bytes.saturating_add(item.bytes());
                self.depth = self.depth.max(item.depth() + 1);
                self.items[index] = item;
            }
            None => drop(self.items.remove(index)),
        }
    }

    /// Replaces a range of items.
    pub(super) fn splice(&mut self, place: std::ops::Range<usize>, new: &[Val]) {
        for item in new {
            self.bytes = self.bytes.saturating_add(item.bytes());
            self.depth = self.depth.max(item.depth() + 1);
        }
        for old in self.items.splice(place, new.iter().cloned()) {
            self.bytes = self.bytes.saturating_sub(old.bytes());
        }
    }
}

impl Object {
    pub(super) fn members(&self) -> &Members {
        &self.members
    }

    /// Adds or replaces a member without counting it towards the budget.
    fn insert(&mut self, key: Arc<str>, value: Val) {
        let key_bytes = MEMBER_BYTES + key.len() as u64;
        self.bytes = self.bytes.saturating_add(value.bytes());
        self.depth = self.depth.max(value.depth() + 1);
        match self.members.insert(key, value) {
            Some(old) => self.bytes = self.bytes.saturating_sub(old.bytes()),
            None => self.bytes = self.bytes.saturating_add(key_bytes),
        }
    }

    /// Takes a value out so that it can be changed without a copy. `null` takes its place until it is put back.
    pub(super) fn take(&mut self, key: &str) -> Option<Val> {
        let value = std::mem::take(self.members.get_mut(key)?);
        self.bytes = self.bytes.saturating_sub(value.bytes()).saturating_add(SCALAR_BYTES);
        Some(value)
    }

    /// Adds, replaces or removes a member.
    pub(super) fn put(&mut self, key: &Arc<str>, value: Option<Val>) {
        match value {
            Some(value) => self.insert(Arc::clone(key), value),
            None => {
                if let Some(old) = self.members.shift_remove(key) {
                    self.bytes = self.bytes.saturating_sub(old.bytes() + MEMBER_BYTES + key.len() as u64);
                }
            }
        }
    }
}

/// Refuses values that are too large or too deep, and counts the bytes of new ones.
fn admit(bytes: u64, depth: u32, new_bytes: u64) -> Result<(), Limit> {
    if depth > VALUE_DEPTH_MAX {
        return Err(meter::stop(Limit::ValueDepth));
    }
    if bytes > meter::budget().value_bytes {
        return Err(meter::stop(Limit::ValueSize));
    }
    meter::allocate(new_bytes)
}

impl Val {
    /// Text.
    pub fn text(text: impl Into<Arc<str>>) -> Self {
        Self::Str(text.into())
    }

    /// Converts a float to an integer if that is exact.
    pub(super) fn number(float: f64) -> Self {
        const EXACT: f64 = 9_007_199_254_740_992.0;
        if float.fract() == 0.0 && float.abs() < EXACT { Self::Int(float as i64) } else { Self::Float(float) }
    }

    /// Estimated size in memory and as JSON.
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Str(text) => SCALAR_BYTES + text.len() as u64,
            Self::Arr(array) => SCALAR_BYTES + array.bytes,
            Self::Obj(object) => SCALAR_BYTES + object.bytes,
            _ => SCALAR_BYTES,
        }
    }

    /// The nesting of arrays and objects.
    pub fn depth(&self) -> u32 {
        match self {
            Self::Arr(array) => array.depth.max(1),
            Self::Obj(object) => object.depth.max(1),
            _ => 0,
        }
    }

    /// Creates an array and counts its size.
    pub(super) fn array(items: impl IntoIterator<Item = Self>) -> Result<Self, Limit> {
        let mut array = Array::default();
        for item in items {
            // Checked for every item, so that an infinite source is stopped.
            admit(array.bytes, item.depth() + 1, SCALAR_BYTES)?;
            array.push(item);
        }
        Ok(Self::Arr(Arc::new(array)))
    }

    /// Creates an object and counts its size.
    pub(super) fn object(members: impl IntoIterator<Item = (Arc<str>, Self)>) -> Result<Self, Limit> {
        let mut object = Object::default();
        for (key, value) in members {
            admit(object.bytes, value.depth() + 1, MEMBER_BYTES + key.len() as u64)?;
            object.insert(key, value);
        }
        Ok(Self::Obj(Arc::new(object)))
    }

    /// Creates a text and counts its size.
    pub(super) fn new_text(text: impl Into<Arc<str>>) -> Result<Self, Limit> {
        let text = text.into();
        admit(text.len() as u64, 0, SCALAR_BYTES + text.len() as u64)?;
        Ok(Self::Str(text))
    }

    /// Creates an object with these members, in their order. Only for data created by the interpreter itself.
    pub fn from_members<K: Into<Arc<str>>>(members: impl IntoIterator<Item = (K, Self)>) -> Self {
        let mut object = Object::default();
        for (key, value) in members {
            object.insert(key.into(), value);
        }
        Self::Obj(Arc::new(object))
    }

    /// Creates an array of these items. Only for data created by the interpreter itself.
    pub fn from_items(items: impl IntoIterator<Item = Self>) -> Self {
        let mut array = Array::default();
        for item in items {
            array.push(item);
        }
        Self::Arr(Arc::new(array))
    }

    /// Adds an item to an array. If the array is not shared, the cost depends only on the item. Any other value becomes
    /// an array first. Only for data created by the interpreter itself, outside of evaluations.
    pub fn push(&mut self, item: Self) {
        let mut array = match std::mem::take(self) {
            Self::Arr(array) => array,
            _ => Arc::default(),
        };
        Arc::make_mut(&mut array).push(item);
        *self = Self::Arr(array);
    }

    /// Whether both values are equal. Only for use outside of evaluations: within one, `==` counts towards the budget
    /// and returns "equal" once it is used up.
    pub fn is_same(&self, other: &Self) -> bool {
        meter::begin(meter::now_ms(), Budget::LEAST, false);
        self == other && meter::reached().is_none()
    }

    /// Whether both values are equal, at any size. Only for use outside of evaluations, because it counts no steps.
    pub fn is_equal(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Arr(one), Self::Arr(other)) => {
                let have_equal_items = || one.items.iter().zip(&other.items).all(|(one, other)| one.is_equal(other));
                Arc::ptr_eq(one, other) || one.items.len() == other.items.len() && have_equal_items()
            }
            (Self::Obj(one), Self::Obj(members)) => {
                let is_in_other =
                    |(key, value): (&Arc<str>, &Self)| other.get(key).is_some_and(|other| value.is_equal(other));
                Arc::ptr_eq(one, members)
                    || one.members.len() == members.members.len() && one.members.iter().all(is_in_other)
            }
            (Self::Arr(_) | Self::Obj(_), _) | (_, Self::Arr(_) | Self::Obj(_)) => false,
            _ => self.is_same(other),
        }
    }

    /// The member of an object; `None` for any other value.
    pub fn get(&self, key: &str) -> Option<&Self> {
        match self {
            Self::Obj(object) => object.members.get(key),
            _ => None,
        }
    }

    /// The items of an array.
    pub fn as_items(&self) -> Option<&[Self]> {
        match self {
            Self::Arr(array) => Some(&array.items),
            _ => None,
        }
    }

    /// The members of an object, in order.
    pub fn as_members(&self) -> Option<impl Iterator<Item = (&Arc<str>, &Self)>> {
        match self {
            Self::Obj(object) => Some(object.members.iter()),
            _ => None,
        }
    }

    /// The text of a string.
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Str(text) => Some(text),
            _ => None,
        }
    }

    /// Whether the value is truthy: neither `null` nor `false`.
    pub fn is_truthy(&self) -> bool {
        !matches!(self, Self::Null | Self::Bool(false))
    }

    /// The type of the value, for messages.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool(_) => "a boolean",
            Self::Int(_) | Self::Unsigned(_) | Self::Float(_) => "a number",
            Self::Str(_) => "a string",
            Self::Arr(_) => "an array",
            Self::Obj(_) => "an object",
        }
    }

    pub(super) fn as_float(&self) -> Option<f64> {
        match self {
            Self::Int(number) => Some(*number as f64),
            Self::Unsigned(number) => Some(*number as f64),
            Self::Float(number) => Some(*number),
            _ => None,
        }
    }

    /// An array that can be changed. If it is shared, it is copied and the copy is counted.
    fn own_array(array: Arc<Array>) -> Result<Array, Limit> {
        Arc::try_unwrap(array).or_else(|shared| {
            meter::allocate(SCALAR_BYTES * shared.items.len() as u64)?;
            Ok((*shared).clone())
        })
    }

    /// An object that can be changed. If it is shared, it is copied and the copy is counted.
    fn own_object(object: Arc<Object>) -> Result<Object, Limit> {
        Arc::try_unwrap(object).or_else(|shared| {
            meter::allocate(MEMBER_BYTES * shared.members.len() as u64)?;
            Ok((*shared).clone())
        })
    }

    /// Changes an array, in place if it is not shared.
    pub(super) fn change_array<T>(array: Arc<Array>, change: impl FnOnce(&mut Array) -> T) -> Result<(Self, T), Limit> {
        let mut array = Self::own_array(array)?;
        let done = change(&mut array);
        admit(array.bytes, array.depth, 0)?;
        Ok((Self::Arr(Arc::new(array)), done))
    }

    /// Changes an object, in place if it is not shared.
    pub(super) fn change_object<T>(
        object: Arc<Object>,
        change: impl FnOnce(&mut Object) -> T,
    ) -> Result<(Self, T), Limit> {
        let mut object = Self::own_object(object)?;
        let done = change(&mut object);
        admit(object.bytes, object.depth, 0)?;
        Ok((Self::Obj(Arc::new(object)), done))
    }

    /// Appends items to an array. If the array is not shared, the cost depends only on the new items.
    pub(super) fn append(array: Arc<Array>, more: &[Val]) -> Result<Self, Limit> {
        let mut array = Self::own_array(array)?;
        for item in more {
            admit(array.bytes, item.depth() + 1, SCALAR_BYTES)?;
            array.push(item.clone());
        }
        Ok(Self::Arr(Arc::new(array)))
    }

    /// Adds or replaces members. If the object is not shared, the cost depends only on the new members.
    pub(super) fn merge(object: Arc<Object>, more: &Object) -> Result<Self, Limit> {
        let mut object = Self::own_object(object)?;
        for (key, value) in &more.members {
            admit(object.bytes, value.depth() + 1, MEMBER_BYTES)?;
            object.insert(Arc::clone(key), value.clone());
        }
        Ok(Self::Obj(Arc::new(object)))
    }

    /// Converts the value to plain JSON. Numbers that JSON cannot represent become `null` or the nearest number.
    pub fn to_json(&self) -> Value {
        match self {
            Self::Null => Value::Null,
            Self::Bool(value) => Value::Bool(*value),
            Self::Int(number) => Value::from(*number),
            Self::Unsigned(number) => Value::from(*number),
            Self::Float(number) => float_to_json(*number),
            Self::Str(text) => Value::String(text.to_string()),
            Self::Arr(array) => Value::Array(array.items.iter().map(Self::to_json).collect()),
            Self::Obj(object) => {
                Value::Object(object.members.iter().map(|(key, value)| (key.to_string(), value.to_json())).collect())
            }
        }
    }
}

fn float_to_json(number: f64) -> Value {
    if number.is_nan() {
        return Value::Null;
    }
    Value::from(number.clamp(f64::MIN, f64::MAX))
}

impl From<&Value> for Val {
    fn from(value: &Value) -> Self {
        Self::converted(value, None)
    }
}

impl Val {
    /// `value` with the keys of the value before it where they are equal, so that the rows of a table share their keys.
    fn converted(value: &Value, before: Option<&Self>) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Bool(value) => Self::Bool(*value),
            Value::Number(number) => match (number.as_i64(), number.as_u64(), number.as_f64()) {
                (Some(number), _, _) => Self::Int(number),
                (None, Some(number), _) => Self::Unsigned(number),
                (None, None, number) => Self::Float(number.unwrap_or(f64::NAN)),
            },
            Value::String(text) => Self::text(text.as_str()),
            Value::Array(items) => {
                let mut array = Array { items: Vec::with_capacity(items.len()), ..Array::default() };
                let first_before = before.and_then(Self::as_items).and_then(<[Self]>::last);
                for item in items {
                    array.push(Self::converted(item, array.items.last().or(first_before)));
                }
                Self::Arr(Arc::new(array))
            }
            Value::Object(members) => {
                let mut object = Object { members: Members::with_capacity(members.len()), ..Object::default() };
                let mut earlier = before.and_then(Self::as_members).into_iter().flatten();
                for (key, value) in members {
                    let same = earlier.next().filter(|(earlier, _)| ***earlier == **key);
                    let key = same.map_or_else(|| Arc::from(key.as_str()), |(key, _)| Arc::clone(key));
                    object.insert(key, Self::converted(value, same.map(|(_, value)| value)));
                }
                Self::Obj(Arc::new(object))
            }
        }
    }
}

impl From<Value> for Val {
    fn from(value: Value) -> Self {
        Self::from(&value)
    }
}

impl Serialize for Val {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Null => serializer.serialize_unit(),
            Self::Bool(value) => serializer.serialize_bool(*value),
            Self::Int(number) => serializer.serialize_i64(*number),
            Self::Unsigned(number) => serializer.serialize_u64(*number),
            Self::Float(number) => float_to_json(*number).serialize(serializer),
            Self::Str(text) => serializer.serialize_str(text),
            Self::Arr(array) => serializer.collect_seq(&array.items),
            Self::Obj(object) => serializer.collect_map(object.members.iter().map(|(key, value)| (&**key, value))),
        }
    }
}

impl<'de> Deserialize<'de> for Val {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Value::deserialize(deserializer).map(Self::from)
    }
}

/// Maximum length of a value in a message.
const DISPLAY_BYTES_MAX: usize = 120;

/// Formats the value as JSON for messages, truncated to a maximum length.
impl fmt::Display for Val {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::new();
        show(self, &mut text);
        if text.len() > DISPLAY_BYTES_MAX {
            return write!(formatter, "{}…", cut(&text, DISPLAY_BYTES_MAX));
        }
        formatter.write_str(&text)
    }
}

fn show(value: &Val, text: &mut String) {
    if text.len() > DISPLAY_BYTES_MAX {
        return;
    }
    match value {
        Val::Str(string) => {
            text.push_str(&Value::from(cut(string, DISPLAY_BYTES_MAX + 1)).to_string());
        }
        Val::Arr(array) => {
            text.push('[');
            for (index, item) in array.items.iter().take(DISPLAY_BYTES_MAX).enumerate() {
                if index > 0 {
                    text.push(',');
                }
                show(item, text);
            }
            text.push(']');
        }
        Val::Obj(object) => {
            text.push('{');
            for (index, (key, value)) in object.members.iter().take(DISPLAY_BYTES_MAX).enumerate() {
                if index > 0 {
                    text.push(',');
                }
                show(&Val::Str(Arc::clone(key)), text);
                text.push(':');
                show(value, text);
            }
            text.push('}');
        }
        scalar => text.push_str(&scalar.to_json().to_string()),
    }
}
