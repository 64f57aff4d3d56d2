//! Converts between JSON and the values of PostgreSQL.
//!
//! Parameters travel as text, which the server parses for any type. The library receives rows only in binary form.

use std::error::Error;

use data_encoding::HEXLOWER;
use fleet_tool_server::Failure;
use fleet_tool_server::files::table::cell_text;
use jiff::SignedDuration;
use jiff::civil::{DateTime, datetime};
use serde_json::Value;
use tokio_postgres::types::private::BytesMut;
use tokio_postgres::types::{Format, FromSql, IsNull, Kind, ToSql, Type, to_sql_checked};

use super::value;

const EPOCH: DateTime = datetime(2000, 1, 1, 0, 0, 0, 0);

type Decode = fn(&[u8]) -> Option<Value>;

/// The text of a parameter; `None` for NULL.
#[derive(Debug)]
pub(super) struct Parameter(Option<String>);

/// A value in a row.
pub(super) struct Cell(pub(super) Value);

impl Parameter {
    pub(super) fn new(value: &Value, kind: &Type) -> Result<Self, Failure> {
        Ok(Self(match (value, kind.kind()) {
            (Value::Null, _) => None,
            (Value::Array(items), Kind::Array(member)) => {
                let item = |item: &Value| match (item, Self::new(item, if item.is_array() { kind } else { member })?.0)
                {
                    (_, None) => Ok("NULL".to_owned()),
                    (Value::Array(_), Some(inner)) => Ok(inner),
                    (_, Some(text)) => Ok(format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))),
                };
                Some(format!("{{{}}}", items.iter().map(item).collect::<Result<Vec<_>, Failure>>()?.join(",")))
            }
            _ if *kind == Type::BYTEA => {
                let bytes = value::to_bytes(value)?.unwrap_or_else(|| cell_text(value).into_bytes());
                Some(format!("\\x{}", HEXLOWER.encode(&bytes)))
            }
            // Arithmetic in a workflow may give 2.0, which an integer column rejects.
            (Value::Number(number), _) if number.is_f64() => number.as_f64().map(|float| float.to_string()),
            _ => Some(cell_text(value)),
        }))
    }
}

impl ToSql for Parameter {
    fn to_sql(&self, _: &Type, output: &mut BytesMut) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        let Some(text) = &self.0 else { return Ok(IsNull::Yes) };
        output.extend_from_slice(text.as_bytes());
        Ok(IsNull::No)
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    fn encode_format(&self, _: &Type) -> Format {
        Format::Text
    }

    to_sql_checked!();
}

impl FromSql<'_> for Cell {
    fn from_sql(kind: &Type, raw: &[u8]) -> Result<Self, Box<dyn Error + Sync + Send>> {
        decode(kind, raw).map(Self).ok_or_else(|| "the value is out of range; select it with `::text`".into())
    }

    fn from_sql_null(_: &Type) -> Result<Self, Box<dyn Error + Sync + Send>> {
        Ok(Self(Value::Null))
    }

    fn accepts(_: &Type) -> bool {
        true
    }
}

pub(super) fn is_supported(kind: &Type) -> bool {
    match kind.kind() {
        Kind::Array(inner) | Kind::Domain(inner) => is_supported(inner),
        _ => decoder(kind).is_some(),
    }
}

fn decode(kind: &Type, raw: &[u8]) -> Option<Value> {
    match kind.kind() {
        Kind::Array(member) => array(member, raw),
        Kind::Domain(base) => decode(base, raw),
        _ => decoder(kind)?(raw),
    }
}

fn decoder(kind: &Type) -> Option<Decode> {
    let text: Decode = |raw| Some(String::from_utf8_lossy(raw).into());
    Some(match kind.name() {
        _ if matches!(kind.kind(), Kind::Enum(_)) => text,
        "text" | "varchar" | "name" | "char" | "citext" | "xml" | "unknown" => text,
        "bpchar" => |raw| Some(String::from_utf8_lossy(raw).trim_end_matches(' ').into()),
        "void" => |_| Some(Value::Null),
        "bool" => |raw| Some((raw != [0]).into()),
        "int2" => |raw| Some(i16::from_be_bytes(*raw.first_chunk()?).into()),
        "int4" => |raw| Some(i32::from_be_bytes(*raw.first_chunk()?).into()),
        "int8" => |raw| Some(i64::from_be_bytes(*raw.first_chunk()?).into()),
        "oid" => |raw| Some(u32::from_be_bytes(*raw.first_chunk()?).into()),
        "float4" => |raw| Some(value::from_single(f32::from_be_bytes(*raw.first_chunk()?))),
        "float8" => |raw| Some(value::from_float(f64::from_be_bytes(*raw.first_chunk()?))),
        "numeric" => numeric,
        "json" => |raw| Some(value::from_json(str::from_utf8(raw).ok()?)),
        "jsonb" => |raw| Some(value::from_json(str::from_utf8(raw.get(1..)?).ok()?)),
        "bytea" => |raw| Some(value::from_bytes(raw)),
        "uuid" => |raw| Some(uuid::Uuid::from_slice(raw).ok()?.to_string().into()),
        "date" => date,
        "time" => |raw| Some(value::clock(i64::from_be_bytes(*raw.first_chunk()?)).into()),
        "timestamp" => |raw| timestamp(raw, ""),
        "timestamptz" => |raw| timestamp(raw, "Z"),
        _ => return None,
    })
}

fn date(raw: &[u8]) -> Option<Value> {
    Some(match i32::from_be_bytes(*raw.first_chunk()?) {
        i32::MAX => "infinity".into(),
        i32::MIN => "-infinity".into(),
        days => EPOCH.checked_add(SignedDuration::from_hours(i64::from(days) * 24)).ok()?.date().to_string().into(),
    })
}

fn timestamp(raw: &[u8], zone: &str) -> Option<Value> {
    Some(match i64::from_be_bytes(*raw.first_chunk()?) {
        i64::MAX => "infinity".into(),
        i64::MIN => "-infinity".into(),
        micros => format!("{}{zone}", EPOCH.checked_add(SignedDuration::from_micros(micros)).ok()?).into(),
    })
}

/// The words are: count, weight of the first digit, sign, scale, and digits in base 10000.
fn numeric(raw: &[u8]) -> Option<Value> {
    let words: Vec<_> = raw.as_chunks().0.iter().copied().map(u16::from_be_bytes).collect();
    let [_, weight, sign, _, digits @ ..] = words.as_slice() else { return None };
    let sign = match sign {
        0 => "",
        0x4000 => "-",
        0xd000 => return Some(value::from_float(f64::INFINITY)),
        0xf000 => return Some(value::from_float(f64::NEG_INFINITY)),
        _ => return Some(value::from_float(f64::NAN)),
    };
    let weight = i32::from(weight.cast_signed());
    let digit = |index: i32| format!("{:04}", usize::try_from(index).ok().and_then(|at| digits.get(at)).unwrap_or(&0));
    let whole: String = (0..=weight).map(digit).collect();
    let whole = Some(whole.trim_start_matches('0')).filter(|whole| !whole.is_empty()).unwrap_or("0");
    let fraction: String = (weight + 1..digits.len() as i32).map(digit).collect();
    Some(value::from_decimal(&format!("{sign}{whole}.{fraction}")))
}

/// The integers are: dimensions, flags, type, length and lower bound of each dimension, and the size before each item.
fn array(member: &Type, mut raw: &[u8]) -> Option<Value> {
    let integer = |raw: &mut &[u8]| Some(i32::from_be_bytes(raw.split_off(..4)?.try_into().ok()?));
    let (dimensions, _, _) = (integer(&mut raw)?, integer(&mut raw)?, integer(&mut raw)?);
    let mut lengths = Vec::new();
    for _ in 0..dimensions {
        lengths.push(usize::try_from(integer(&mut raw)?).ok().filter(|length| *length > 0)?);
        integer(&mut raw)?;
    }
    let mut items = Vec::new();
    while !raw.is_empty() {
        items.push(match usize::try_from(integer(&mut raw)?) {
            Ok(size) => decode(member, raw.split_off(..size)?)?,
            Err(_) => Value::Null,
        });
    }
    for length in lengths.into_iter().skip(1).rev() {
        items = items.chunks(length).map(Value::from).collect();
    }
    Some(items.into())
}
