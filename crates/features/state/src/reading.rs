//! Reads one key, or a page of keys. Expired values are left out.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use fleet_core::{Clock, Error, Timestamp, site_clock};
use fleet_model::state::record::{NAMESPACES_MAX, StateValue};
use fleet_model::state::tables::{STATE_USAGE, STATE_VALUES};
use fleet_model::time::record::{Gap, Timeline};
use fleet_model::{jobs, time};
use fleet_protocol::pages::limits::{Room, page_items};
use fleet_protocol::pb::v1;
use fleet_site_access::{Site, blocking, read_failed};
use fleet_store::{StateRead, StateReader};

use crate::names::{check_key, check_namespace, invalid};

const PAGE_DEFAULT: u32 = 100;
/// The bytes of an entry besides its key and value, at most.
const ENTRY_OVERHEAD_BYTES: usize = 128;

pub(crate) async fn list(site: &Site, asked: v1::ListStateRequest) -> Result<v1::ListStateResponse, Error> {
    asked.namespaces.iter().try_for_each(|namespace| check_namespace(namespace))?;
    let limit = page_items(asked.limit, PAGE_DEFAULT, "keys").map_err(invalid)?;
    let start = URL_SAFE_NO_PAD.decode(&asked.page).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    let start = start.filter(|start| start.is_empty() || start.contains('/'));
    let start = start.ok_or_else(|| invalid("the page is not one that an earlier list has named"))?;
    let values = LiveValues::of(site.current_reader().await?).map_err(read_failed)?;

    if let Some(key) = &asked.key {
        check_key(key)?;
        let [namespace] = asked.namespaces.as_slice() else { return Err(invalid("a key needs exactly one namespace")) };
        let name = (namespace.clone(), key.clone());
        let value = values.state.get(&STATE_VALUES, &name).map_err(read_failed)?;
        let entries = Vec::from_iter(value.and_then(|value| values.entry(name, value)));
        return Ok(v1::ListStateResponse { entries, next_page: String::new() });
    }

    blocking("list keys", move || values.page(&asked, &start, limit).map_err(read_failed)).await
}

/// The values that a command would find now.
struct LiveValues {
    state: StateReader,
    timeline: Timeline,
    now: Timestamp,
}

impl LiveValues {
    fn of(state: StateReader) -> Result<Self, fleet_store::Error> {
        let latest = jobs::site(&state)?.latest;
        let now = site_clock().now().max(latest);
        let mut timeline = time::timeline(&state)?.unwrap_or_default();
        // No command may have noticed a jump of the clock yet.
        timeline.gap = timeline.gap.or(Gap::between(latest, now));
        Ok(Self { state, timeline, now })
    }

    fn entry(&self, (namespace, key): (String, String), value: StateValue) -> Option<v1::StateEntry> {
        value.is_live(self.timeline, self.now).then(|| v1::StateEntry {
            namespace,
            key,
            value: value.json,
            version: value.version,
            changed_ms: value.changed_at.0,
            expires_ms: value.expiry.map_or(0, |expiry| expiry.at.0),
        })
    }

    /// The page that begins at `start`, which is `NAMESPACE/KEY` or empty.
    fn page(
        &self,
        asked: &v1::ListStateRequest,
        start: &str,
        limit: usize,
    ) -> Result<v1::ListStateResponse, fleet_store::Error> {
        let (first_namespace, first_key) = start.split_once('/').unwrap_or_default();
        let mut entries = Vec::new();
        let mut room = Room::beside(0);

        for (namespace, _) in self.state.scan(&STATE_USAGE, &(), None, NAMESPACES_MAX)? {
            let is_asked = asked.namespaces.is_empty() || asked.namespaces.contains(&namespace);
            if !is_asked || namespace.as_str() < first_namespace {
                continue;
            }

            let from = if namespace == first_namespace { first_key } else { "" };
            let mut name = (namespace.clone(), from.max(asked.prefix.as_str()).to_owned());
            let mut value = self.state.get(&STATE_VALUES, &name)?;
            while name.1.starts_with(&asked.prefix) {
                if let Some(entry) = value.and_then(|value| self.entry(name.clone(), value)) {
                    if entries.len() == limit || !room.takes(entry.key.len() + entry.value.len() + ENTRY_OVERHEAD_BYTES)
                    {
                        let next_page = URL_SAFE_NO_PAD.encode(format!("{namespace}/{}", entry.key));
                        return Ok(v1::ListStateResponse { entries, next_page });
                    }
                    entries.push(entry);
                }
                let Some(next) = self.state.scan(&STATE_VALUES, &namespace, Some(&name), 1)?.pop() else { break };
                name = next.0;
                value = Some(next.1);
            }
        }
        Ok(v1::ListStateResponse { entries, next_page: String::new() })
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::ErrorKind;
    use fleet_site_fixtures::{assert_refused, site};

    use super::*;
    use crate::StateService;

    fn request(namespaces: &[&str], prefix: &str) -> v1::ListStateRequest {
        let namespaces = namespaces.iter().map(ToString::to_string).collect();
        v1::ListStateRequest { namespaces, prefix: prefix.to_owned(), limit: 2, ..Default::default() }
    }

    /// The keys of all pages, with `|` between two pages.
    async fn pages(site: &Site, mut request: v1::ListStateRequest) -> String {
        let mut pages = Vec::new();
        for _ in 0..10 {
            let page = list(site, request.clone()).await.unwrap();
            let keys: Vec<String> = page.entries.iter().map(|one| format!("{}:{}", one.namespace, one.key)).collect();
            pages.push(keys.join(" "));
            if page.next_page.is_empty() {
                break;
            }
            request.page = page.next_page;
        }
        pages.join(" | ")
    }

    #[tokio::test]
    async fn pages_continue_across_namespaces_within_a_prefix() {
        let service = StateService { site: site().await, reserve_bytes: 0 };
        for (namespace, key) in [("hr", "a"), ("hr", "b"), ("hr", "b/ü"), ("shop", "a"), ("shop", "b2"), ("shop", "c")]
        {
            let change = v1::ChangeStateRequest {
                namespace: namespace.to_owned(),
                key: key.to_owned(),
                operation: "set".to_owned(),
                value: "1".to_owned(),
                request_id: "first".to_owned(),
                ..Default::default()
            };
            service.change(change).await.unwrap();
        }

        for (request, expected) in [
            (request(&[], ""), "hr:a hr:b | hr:b/ü shop:a | shop:b2 shop:c"),
            (request(&[], "b"), "hr:b hr:b/ü | shop:b2"),
            (request(&["shop"], ""), "shop:a shop:b2 | shop:c"),
            (request(&["other"], ""), ""),
            (v1::ListStateRequest { key: Some("b".to_owned()), ..request(&["hr"], "") }, "hr:b"),
            (v1::ListStateRequest { key: Some("b".to_owned()), ..request(&["shop"], "") }, ""),
        ] {
            assert_eq!(pages(&service.site, request).await, expected);
        }
    }

    #[tokio::test]
    async fn invalid_list_is_refused_with_the_reason() {
        let site = site().await;
        let from = |page: &str| v1::ListStateRequest { page: page.to_owned(), ..request(&[], "") };
        for (request, part) in [
            (request(&["a b"], ""), "a namespace has"),
            (from("!"), "the page is not one"),
            (from(&URL_SAFE_NO_PAD.encode("shop")), "the page is not one"),
            (
                v1::ListStateRequest { key: Some("a".to_owned()), ..request(&["hr", "shop"], "") },
                "exactly one namespace",
            ),
        ] {
            assert_refused(list(&site, request).await, ErrorKind::InvalidInput, part);
        }
    }
}
