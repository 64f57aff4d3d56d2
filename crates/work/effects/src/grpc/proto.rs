//! Finds a method in proto files or a compiled descriptor set, and converts its messages from and to JSON. Pure.

use std::collections::BTreeMap;
use std::io::{self, Write};

use bytes::Bytes;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, FileDescriptorSet,
    UninterpretedOption,
};
use prost_reflect::{DynamicMessage, MethodDescriptor, ServiceDescriptor};
use protox::file::{ChainFileResolver, File, FileResolver, GoogleFileResolver};
use serde_json::Value;

use super::edition;

/// Most names that an error lists.
const NAMES_LISTED: usize = 8;

/// Proto files by the names in `import` statements.
#[derive(Debug, Default)]
pub(super) struct Files {
    /// The files that were read.
    pub(super) read: BTreeMap<String, FileDescriptorProto>,
    /// The files that were not found. Many are imported only for options, which a call does not need.
    pub(super) missing: Vec<String>,
}

impl Files {
    /// Whether the file of this name was read, is missing, or is a standard file of the compiler.
    pub(super) fn has(&self, name: &str) -> bool {
        self.read.contains_key(name)
            || self.missing.iter().any(|missing| missing == name)
            || GoogleFileResolver::new().open_file(name).is_ok()
    }

    /// Finds a method of a service in the files `main` or in their imports.
    ///
    /// # Errors
    /// If the files are inconsistent or do not have the method.
    pub(super) fn method(self, main: &[String], service: &str, method: &str) -> Result<MethodDescriptor, String> {
        let missing = self.missing.clone();
        let mut resolver = ChainFileResolver::new();
        resolver.add(self);
        resolver.add(GoogleFileResolver::new());
        let mut compiler = protox::Compiler::with_file_resolver(resolver);
        if let Err(error) = compiler.open_files(main) {
            let hint = if missing.is_empty() { String::new() } else { format!("; not found: {}", listed(&missing)) };
            return Err(format!("{error}{hint}"));
        }
        let pool = compiler.descriptor_pool();
        let files = main.iter().filter_map(|name| pool.get_file_by_name(name));
        let in_main: Vec<ServiceDescriptor> = files.flat_map(|file| file.services().collect::<Vec<_>>()).collect();
        let by_name = || in_main.iter().find(|found| found.name() == service).cloned();
        let found = pool.get_service_by_name(service).or_else(by_name).ok_or_else(|| {
            let names: Vec<String> = in_main.iter().map(|service| service.full_name().to_owned()).collect();
            format!("the file has no service `{service}`; it has {}", listed(&names))
        })?;
        found.methods().find(|found| found.name() == method).ok_or_else(|| {
            let names: Vec<String> = found.methods().map(|method| method.name().to_owned()).collect();
            format!("the service `{service}` has no method `{method}`; it has {}", listed(&names))
        })
    }
}

impl FileResolver for Files {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        if let Some(file) = self.read.get(name) {
            return Ok(File::from_file_descriptor_proto(file.clone()));
        }
        if self.missing.iter().any(|missing| missing == name) {
            let empty = FileDescriptorProto { name: Some(name.to_owned()), ..FileDescriptorProto::default() };
            return Ok(File::from_file_descriptor_proto(empty));
        }
        Err(protox::Error::file_not_found(name))
    }
}

fn listed(names: &[String]) -> String {
    match names {
        [] => "none".to_owned(),
        _ => names.iter().take(NAMES_LISTED).map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", "),
    }
}

/// The files of a compiled descriptor set, as `protoc` and `buf` write it. `None` if this is no such set.
pub(super) fn compiled(bytes: &[u8]) -> Option<Vec<FileDescriptorProto>> {
    // The first byte begins a file in the set. A set with a service also has the other one, which no text contains.
    if !bytes.starts_with(b"\n") || !bytes.contains(&0x12) {
        return None;
    }
    let mut files = FileDescriptorSet::decode(bytes).ok()?.file;
    let with_edition = files.iter_mut().filter(|file| file.syntax.as_deref() == Some("editions"));
    with_edition.for_each(|file| file.syntax = None);
    Some(files)
}

/// Parses the file `name`. Drops custom options: calls do not need them, they would require more files, and their
/// nesting has no limit.
pub(super) fn parse(name: &str, text: &[u8]) -> Result<FileDescriptorProto, String> {
    let text = std::str::from_utf8(text).map_err(|_| "the file is not UTF-8 text".to_owned())?;
    let with_edition = edition::as_proto3(text);
    let file = File::from_source(name, with_edition.as_deref().unwrap_or(text)).map_err(|error| error.to_string())?;
    let mut file = FileDescriptorProto::from(file);
    if with_edition.is_some() {
        // Fields have presence, as in `proto2`.
        file.syntax = None;
        if file.options.as_ref().is_some_and(|options| options.uninterpreted_option.iter().any(is_delimited)) {
            return Err("`features.message_encoding` is supported only for single fields".to_owned());
        }
    }
    file.options.iter_mut().for_each(|options| keep_plain(&mut options.uninterpreted_option));
    file.message_type.iter_mut().for_each(clean_message);
    file.enum_type.iter_mut().for_each(clean_enumeration);
    clean_fields(&mut file.extension);
    for service in &mut file.service {
        service.options.iter_mut().for_each(|options| keep_plain(&mut options.uninterpreted_option));
        let options = service.method.iter_mut().filter_map(|method| method.options.as_mut());
        options.for_each(|options| keep_plain(&mut options.uninterpreted_option));
    }
    Ok(file)
}

/// Whether an option gives a message the encoding that groups have in `proto2`.
fn is_delimited(option: &UninterpretedOption) -> bool {
    option.identifier_value.as_deref() == Some("DELIMITED")
}

fn keep_plain(options: &mut Vec<UninterpretedOption>) {
    let is_plain = |option: &UninterpretedOption| {
        let is_feature = option.name.first().is_some_and(|part| part.name_part == "features");
        option.aggregate_value.is_none() && !is_feature && !option.name.iter().any(|part| part.is_extension)
    };
    options.retain(is_plain);
}

fn clean_message(message: &mut DescriptorProto) {
    message.options.iter_mut().for_each(|options| keep_plain(&mut options.uninterpreted_option));
    clean_fields(&mut message.field);
    clean_fields(&mut message.extension);
    let groups = message.oneof_decl.iter_mut().filter_map(|group| group.options.as_mut());
    groups.for_each(|options| keep_plain(&mut options.uninterpreted_option));
    let ranges = message.extension_range.iter_mut().filter_map(|range| range.options.as_mut());
    ranges.for_each(|options| keep_plain(&mut options.uninterpreted_option));
    message.enum_type.iter_mut().for_each(clean_enumeration);
    // The parser limits the nesting of messages.
    message.nested_type.iter_mut().for_each(clean_message);
}

fn clean_fields(fields: &mut [FieldDescriptorProto]) {
    for field in fields {
        let Some(options) = &mut field.options else { continue };
        if options.uninterpreted_option.iter().any(is_delimited) {
            field.r#type = Some(Type::Group.into());
        }
        keep_plain(&mut options.uninterpreted_option);
    }
}

fn clean_enumeration(enumeration: &mut EnumDescriptorProto) {
    enumeration.options.iter_mut().for_each(|options| keep_plain(&mut options.uninterpreted_option));
    let options = enumeration.value.iter_mut().filter_map(|value| value.options.as_mut());
    options.for_each(|options| keep_plain(&mut options.uninterpreted_option));
}

/// Encodes the request message of `method` from JSON.
pub(super) fn encode(method: &MethodDescriptor, arguments: Value) -> Result<Bytes, String> {
    let message = DynamicMessage::deserialize(method.input(), arguments)
        .map_err(|error| format!("the arguments are not a valid `{}`: {error}", method.input().full_name()))?;
    Ok(message.encode_to_vec().into())
}

/// Decodes a response message of `method`. Returns its JSON and the length of that in bytes; `None` if this exceeds
/// `bytes_max`.
pub(super) fn decode(
    method: &MethodDescriptor,
    message: Bytes,
    bytes_max: usize,
) -> Result<Option<(Value, usize)>, String> {
    let message = DynamicMessage::decode(method.output(), message).map_err(|error| error.to_string())?;
    // Converts through text, in which a 32-bit float has its shortest form.
    let mut text = Text { bytes: Vec::new(), bytes_max };
    match serde_json::to_writer(&mut text, &message) {
        Err(error) if error.is_io() => return Ok(None),
        written => written.map_err(|error| error.to_string())?,
    }
    let value = serde_json::from_slice(&text.bytes).map_err(|error| error.to_string())?;
    Ok(Some((value, text.bytes.len())))
}

/// A buffer of at most `bytes_max` bytes: a short message can have a long JSON form.
struct Text {
    bytes: Vec<u8>,
    bytes_max: usize,
}

impl Write for Text {
    fn write(&mut self, part: &[u8]) -> io::Result<usize> {
        if self.bytes.len() + part.len() > self.bytes_max {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.bytes.extend_from_slice(part);
        Ok(part.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const MAIN: &str = r#"
        syntax = "proto3";
        package shop.v1;
        import "google/protobuf/timestamp.proto";
        import "google/api/annotations.proto";
        import "money.proto";
        option java_package = "shop";
        option (google.api.nested) = { a { b { c: 1 } } };
        message Order {
            int64 id = 1 [(validate.rules).int64.gt = 0];
            repeated string line_items = 2;
            Money price = 3;
            google.protobuf.Timestamp placed_at = 4;
            float weight = 5;
            State state = 6;
            bytes seal = 7;
            enum State { UNKNOWN = 0; PAID = 1 [deprecated = true]; }
        }
        service Orders {
            rpc Place(Order) returns (Order) { option (google.api.http) = { post: "/v1/orders" body: "*" }; }
            rpc Watch(Order) returns (stream Order);
        }"#;

    fn files(missing: &[&str]) -> Files {
        let money = r#"syntax = "proto3"; package shop.v1; message Money { string currency = 1; }"#;
        let mut files = Files::default();
        for (name, text) in [("main.proto", MAIN), ("money.proto", money)] {
            if missing.contains(&name) {
                files.missing.push(name.to_owned());
            } else {
                files.read.insert(name.to_owned(), parse(name, text.as_bytes()).unwrap());
            }
        }
        files.missing.push("google/api/annotations.proto".to_owned());
        files
    }

    #[test]
    fn message_round_trip_gives_canonical_json() {
        for service in ["shop.v1.Orders", "Orders"] {
            let method = files(&[]).method(&["main.proto".to_owned()], service, "Place").unwrap();
            assert_eq!(method.parent_service().full_name(), "shop.v1.Orders");
            let order = json!({"id": "7", "lineItems": ["a"], "price": {"currency": "EUR"}, "weight": 0.1,
                "placedAt": "2026-01-02T03:04:05Z", "state": "PAID", "seal": "AAE="});
            let (message, length) = (encode(&method, order.clone()).unwrap(), order.to_string().len());
            assert_eq!(decode(&method, message.clone(), length), Ok(Some((order, length))));
            assert_eq!(decode(&method, message, length - 1), Ok(None), "the JSON is longer than the limit");
        }
        let method = files(&[]).method(&["main.proto".to_owned()], "Orders", "Place").unwrap();
        let plain = encode(&method, json!({"id": 7, "line_items": [], "weight": 0})).unwrap();
        let expected = json!({"id": "7"});
        let length = expected.to_string().len();
        assert_eq!(decode(&method, plain, 99), Ok(Some((expected, length))), "default values are left out");
    }

    #[test]
    fn error_names_the_unknown_part() {
        let method = files(&[]).method(&["main.proto".to_owned()], "Orders", "Watch").unwrap();
        let why = encode(&method, json!({"idd": 1})).unwrap_err();
        assert!(why.contains("shop.v1.Order") && why.contains("idd"), "{why}");
        for (missing, service, name, expected) in [
            (&[][..], "Nobody", "Place", "it has `shop.v1.Orders`"),
            (&[], "Orders", "Plcae", "it has `Place`, `Watch`"),
            (&["money.proto"], "Orders", "Place", "not found: `money.proto`"),
        ] {
            let why = files(missing).method(&["main.proto".to_owned()], service, name).unwrap_err();
            assert!(why.contains(expected), "{why}");
        }
    }

    #[test]
    fn deep_nesting_does_not_overflow_the_stack() {
        let messages = format!("{}{}", "message A {".repeat(10_000), "}".repeat(10_000));
        assert!(parse("a.proto", messages.as_bytes()).is_err());
        let option = format!("option (a) = {}{};", "{ a ".repeat(100_000), "}".repeat(100_000));
        let file = parse("a.proto", option.as_bytes()).unwrap();
        assert!(file.options.unwrap().uninterpreted_option.is_empty());
    }
}
