//! The tools that look at the screen. They see only visible pixels, so they refuse a window that is covered.

use std::path::Path;

use fleet_ocr::Segmentation;
use fleet_tool_server::files::{bounded, disk};
use fleet_tool_server::{FILE_BYTES_MAX, Failure, File, Reply};
use fleet_tool_support::deadline::Deadline;
use fleet_tool_support::joined::Joined;
use fleet_tool_support::platform::private_folder;
use serde_json::{Value, json};

use super::area::{Point, rows};
use super::arrange::{absent, choose};
use super::choice::{self, Window};
use super::matching::{MATCHES_MAX, Pattern};
use super::phrases::{self, Match, Word};
use super::picture::Picture;
use super::problem::{Problem, Step, poll, soon};
use super::system::{Input, Screen};
use super::{Display, ink};
use crate::request::{Area, Nothing, ReadText, Scope, Scoped, Screenshot, Searching, Sought, Wait};

const TOLERANCE_DEFAULT: u8 = 16;
const TOLERANCE_MAX: u8 = 100;

/// A part of the screen at one moment.
struct View {
    picture: Picture,
    /// Its corner on the screen.
    corner: Point,
    /// Its corner in the coordinates of the call.
    offset: Point,
}

enum Subject {
    Image(Pattern),
    Text { phrase: String, language: Option<String> },
}

/// A repeated search for an image or a text.
pub(super) struct Search {
    subject: Subject,
    area: Option<Area>,
    /// Whether a part of a longer label counts.
    accepts_parts: bool,
    /// The last view and its matches. An unchanged screen is not searched again.
    last: Option<(View, Vec<Match>)>,
}

pub(super) fn screenshot(
    display: &Display,
    Joined(Screenshot { area, path, file_name }, scope): Scoped<Screenshot>,
) -> Step<Reply> {
    let name = file_name.or(path.as_deref().map(disk::name)).unwrap_or_else(|| "screenshot.png".to_owned());
    let is_png = |path: &Path| disk::extension(path) == "png";
    if !is_png(name.as_ref()) || !path.as_deref().is_none_or(is_png) || name.contains(['/', '\\']) {
        return Err(Problem::invalid("`path` and `fileName` must end with `.png`, and `fileName` must have no folder"));
    }
    let picture = look_once(display, &scope, area, Deadline::new(scope.timeout_seconds)?)?.picture;
    let bytes = picture.to_png().map_err(|error| Problem::failed(error.to_string()))?;
    if bytes.len() > FILE_BYTES_MAX {
        return Err(Problem::failed(format!("the image exceeds {FILE_BYTES_MAX} bytes; give a window or `area`")));
    }
    let write = |path: &Path| {
        disk::write(path, &bytes)?;
        fleet_tool_server::files::reserved::lasting_path(path).map_err(disk::cannot("write", path))
    };
    let path = path.as_deref().map(write).transpose()?.map(|path| path.display().to_string());
    let value =
        json!({"name": name, "size": bytes.len(), "path": path, "width": picture.width, "height": picture.height});
    Ok(Reply { value, files: vec![File { name, media_type: "image/png".to_owned(), bytes }] })
}

pub(super) fn read_text(
    display: &Display,
    Joined(ReadText { area, language }, scope): &Scoped<ReadText>,
) -> Step<Value> {
    let deadline = Deadline::new(scope.timeout_seconds)?;
    let words = recognize(&look_once(display, scope, *area, deadline)?.picture, language, deadline)?;
    Ok(bounded(json!({"text": phrases::text(words)}), "give `area`")?)
}

pub(super) fn find(display: &Display, Joined(sought, Joined(_, scope)): &Searching<Nothing>) -> Step<Value> {
    let (mut search, deadline) = (Search::required(sought)?, Deadline::new(scope.timeout_seconds)?);
    search.matches(look_once(display, scope, sought.area, deadline)?, deadline)?;
    Ok(result(&search.accepted()))
}

pub(super) fn wait(display: &Display, Joined(sought, Joined(Wait { gone }, scope)): &Searching<Wait>) -> Step<Value> {
    let (mut search, deadline) = (Search::required(sought)?, Deadline::new(scope.timeout_seconds)?);
    let mut seen = scope.window_id;
    let mut was_shown = false;
    poll(deadline, || {
        let windows = choice::names_window(scope).then(|| display.windows()).transpose()?;
        let has_closed = |id| windows.iter().flatten().all(|window| window.id != id);
        if *gone == Some(true) && seen.is_some_and(has_closed) {
            return Ok(absent(result(&[]), was_shown));
        }
        let window = windows.map(|windows| choice::one(&windows, scope)).transpose()?;
        seen = window.as_ref().map(|window| window.id);
        // A text is not gone while a longer label has it.
        let matches = search.matches(look(display, window.as_ref(), sought.area)?, deadline)?;
        match (matches.is_empty(), *gone == Some(true)) {
            (true, false) => Err(search.missing()),
            (true, true) => Ok(absent(result(&[]), was_shown)),
            (false, true) => {
                was_shown = true;
                Err(Problem::Pending(format!("it is still shown at {}", centers(&matches))))
            }
            (false, false) => match &search.accepted()[..] {
                [] => Err(search.missing()),
                accepted => Ok(result(accepted)),
            },
        }
    })
}

fn result(matches: &[Area]) -> Value {
    let describe = |area: &Area| json!({"x": area.center()[0], "y": area.center()[1], "area": area});
    json!({"matches": matches.iter().map(describe).collect::<Value>()})
}

fn centers(matches: &[Area]) -> String {
    choice::listed(&matches.iter().map(|area| area.center()).map(|[x, y]| format!("({x}, {y})")).collect::<Vec<_>>())
}

fn look_once(display: &Display, scope: &Scope, area: Option<Area>, deadline: Deadline) -> Step<View> {
    let id = choice::names_window(scope).then(|| choose(display, scope, deadline)).transpose()?.map(|window| window.id);
    poll(soon(deadline), || look(display, id.map(|id| display.window(id)).transpose()?.as_ref(), area))
}

fn look(display: &Display, window: Option<&Window>, area: Option<Area>) -> Step<View> {
    // On Windows, a minimized window has no size.
    if let Some(window) = window.filter(|window| window.area.height == 0) {
        return Err(not_shown(window));
    }
    let screen = display.bounds()?;
    let whole = window.map_or(screen, |window| window.area);
    let part = area.map_or(whole, |area| area.shifted(whole.corner()));
    if part.width == 0 || part.height == 0 || !whole.encloses(part) {
        let Area { width, height, .. } = whole;
        return Err(Problem::invalid(format!(
            "`area` must not be empty, and must lie within {width} x {height} pixels"
        )));
    }
    let picture = display.exclusively(|| {
        window.map_or(Ok(()), |window| check_visible(display, window, part, screen))?;
        display.capture(part)
    })?;
    Ok(View { picture, corner: part.corner(), offset: area.map_or([0, 0], Area::corner) })
}

fn check_visible(display: &Display, window: &Window, part: Area, screen: Area) -> Step<()> {
    if !display.is_shown(window.id)? || display.area(window.id)? != window.area {
        return Err(not_shown(window));
    }
    if !screen.encloses(part) {
        return Err(Problem::Pending(format!("a part of {window} is outside the screen; move it, or give `area`")));
    }
    let mut above = display.layers()?.into_iter().take_while(|layer| layer.id != window.frame);
    match above
        .find(|layer| layer.area.overlaps(part) && !(layer.is_popup && display.is_same_program(layer.id, window.id)))
    {
        Some(layer) => {
            let advice = "call `desktop.activateWindow`, or give `area`";
            Err(Problem::Pending(format!("{} covers {window}; {advice}", display.name_layer(layer.id)?)))
        }
        None => Ok(()),
    }
}

fn not_shown(window: &Window) -> Problem {
    Problem::Pending(format!("{window} is not shown; call `desktop.activateWindow`"))
}

fn recognize(picture: &Picture, language: &Option<String>, deadline: Deadline) -> Step<Vec<Word>> {
    let unwritable = |error| Failure::io("write a picture of the screen", &error);
    let ((page, scale), folder) = (ink::page(picture), private_folder("fleet-screen-").map_err(unwritable)?);
    let path = folder.path().join("screen.pgm");
    std::fs::write(&path, page).map_err(unwritable)?;
    let words = fleet_ocr::words(&path, language.as_slice(), Segmentation::Sparse, deadline)?.into_iter().map(|word| {
        let [x, y, width, height] = [word.left, word.top, word.width, word.height].map(|pixels| pixels / scale as u32);
        Word {
            text: word.text,
            area: Area { x: x as i32, y: y as i32, width: width.max(1) as u16, height: height.max(1) as u16 },
        }
    });
    Ok(words.collect())
}

impl Search {
    /// `None` if the call has neither an image nor a text.
    pub(super) fn new(Sought { image, text, partial, area, tolerance, language }: &Sought) -> Step<Option<Self>> {
        let subject = match (image, tolerance, text, language) {
            (None, None, None, None) => return Ok(None),
            (Some(path), None | Some(0..=TOLERANCE_MAX), None, None) => {
                Subject::Image(Pattern::new(&Picture::read(path)?, tolerance.unwrap_or(TOLERANCE_DEFAULT))?)
            }
            (None, None, Some(text), _) => {
                let phrase = phrases::comparable(&text.written());
                if phrase.is_empty() {
                    return Err(Problem::invalid("`text` has no word"));
                }
                fleet_ocr::obstacle().map_or(Ok(()), |reason| Err(Problem::failed(reason)))?;
                Subject::Text { phrase, language: language.clone() }
            }
            _ => {
                let choices =
                    format!("`image` with a `tolerance` of at most {TOLERANCE_MAX}, or `text` with its `language`");
                return Err(Problem::invalid(format!("give either {choices}")));
            }
        };
        Ok(Some(Self { subject, area: *area, accepts_parts: *partial == Some(true), last: None }))
    }

    fn required(sought: &Sought) -> Step<Self> {
        Self::new(sought)?.ok_or_else(|| Problem::invalid("give `image` or `text`"))
    }

    /// The matches in reading order, in the coordinates of the call.
    fn matches(&mut self, view: View, deadline: Deadline) -> Step<Vec<Area>> {
        let found = match (self.last.take(), &self.subject) {
            (Some((last, found)), _) if last.picture == view.picture => found,
            (_, Subject::Image(pattern)) => {
                let areas = rows(pattern.find(&view.picture)?, |area| *area).concat();
                areas.into_iter().map(|area| Match { area, longer_label: None }).collect()
            }
            (_, Subject::Text { phrase, language }) => {
                phrases::find(recognize(&view.picture, language, deadline)?, phrase)
            }
        };
        if found.len() > MATCHES_MAX {
            return Err(Problem::failed(format!("more than {MATCHES_MAX} places match; give `area`")));
        }
        let matches = found.iter().map(|found| found.area.shifted(view.offset)).collect();
        self.last = Some((view, found));
        Ok(matches)
    }

    fn accepts(&self, found: &Match) -> bool {
        self.accepts_parts || found.longer_label.is_none()
    }

    /// The matches of the last search that count, in the coordinates of the call.
    fn accepted(&self) -> Vec<Area> {
        let Some((view, found)) = &self.last else { return Vec::new() };
        found.iter().filter(|found| self.accepts(found)).map(|found| found.area.shifted(view.offset)).collect()
    }

    fn missing(&self) -> Problem {
        let found = self.last.iter().flat_map(|(_, found)| found);
        let labels: Vec<_> =
            found.filter_map(|found| found.longer_label.as_ref()).map(|label| format!("`{label:.100}`")).collect();
        Problem::Pending(match self.subject {
            Subject::Image(_) => "the image is not shown; compare it with a `desktop.screenshot`".to_owned(),
            Subject::Text { .. } if labels.is_empty() => {
                "the text is not shown; `desktop.readText` returns the recognized words".to_owned()
            }
            Subject::Text { .. } => format!(
                "the text is only a part of a longer label: {}; give the whole label, or `partial: true`",
                choice::listed(&labels)
            ),
        })
    }

    /// The center of the only match, or of the one with `index`, on the screen. `index` also counts parts of labels.
    pub(super) fn target(
        &mut self,
        display: &Display,
        window: Option<&Window>,
        index: Option<usize>,
        deadline: Deadline,
    ) -> Step<Point> {
        let matches = self.matches(look(display, window, self.area)?, deadline)?;
        let count = matches.len();
        let (Some((view, found)), 1..) = (&self.last, count) else { return Err(self.missing()) };
        let places = centers(&matches);
        let accepted: Vec<_> = (0..count).filter(|position| self.accepts(&found[*position])).collect();
        let index = match (index, &accepted[..]) {
            (Some(index), _) | (None, &[index]) => index,
            (None, []) => return Err(self.missing()),
            (None, _) => {
                return Err(Problem::failed(format!("{count} places match: {places}; give `index` or `area`")));
            }
        };
        let Match { area, .. } = found
            .get(index)
            .ok_or_else(|| Problem::Pending(format!("`index` is {index}, and only these places match: {places}")))?;
        // The search takes time, in which the target may have moved.
        let now = display.capture(area.shifted(view.corner))?;
        if !view.picture.shows(&now, area.x as usize, area.y as usize) {
            return Err(Problem::Pending("the target keeps changing".to_owned()));
        }
        Ok(area.shifted(view.corner).center())
    }
}
