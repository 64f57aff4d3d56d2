//! Finds an image in a picture.
//!
//! Every pixel must match, because a score would also accept a button with another digit. The comparison begins with the
//! rarest colors of the image, so nearly all places fail at their first pixel.

use super::picture::{PIXEL_BYTES, Picture};
use super::problem::{Problem, Step};
use crate::request::Area;

pub(super) const MATCHES_MAX: usize = 100;
/// The most comparisons of pixels in one search.
const COMPARISONS_MAX: usize = 300_000_000;

/// An image that is prepared for the search.
pub(super) struct Pattern {
    width: usize,
    height: usize,
    /// The opaque pixels in the order of comparison.
    probes: Vec<Probe>,
}

struct Probe {
    x: usize,
    y: usize,
    /// The range of blue, green and red.
    low: [u8; 3],
    high: [u8; 3],
}

impl Pattern {
    pub(super) fn new(image: &Picture, tolerance: u8) -> Step<Self> {
        // Each group has similar colors.
        let mut groups: Vec<Vec<Probe>> = std::iter::repeat_with(Vec::new).take(64).collect();
        for (position, pixel) in
            image.bytes.as_chunks::<PIXEL_BYTES>().0.iter().enumerate().filter(|(_, pixel)| pixel[3] == u8::MAX)
        {
            let color = [pixel[0], pixel[1], pixel[2]];
            let (low, high) =
                (color.map(|own| own.saturating_sub(tolerance)), color.map(|own| own.saturating_add(tolerance)));
            let group = color.iter().fold(0, |group, own| group * 4 + usize::from(own / 64));
            groups[group].push(Probe { x: position % image.width, y: position / image.width, low, high });
        }
        let has_contrast = |channel: usize| {
            let all = || groups.iter().flatten();
            all().map(|probe| probe.low[channel]).max() > all().map(|probe| probe.high[channel]).min()
        };
        if !(0..3).any(has_contrast) {
            let advice = "choose a part with more contrast, or lower `tolerance`";
            return Err(Problem::invalid(format!("the image would match an empty area; {advice}")));
        }
        // Taking turns between the groups also fails early on an area that has only the rarest color.
        groups.sort_by_key(Vec::len);
        let mut probes: Vec<_> = groups.into_iter().flat_map(|group| group.into_iter().enumerate()).collect();
        probes.sort_by_key(|(turn, _)| *turn);
        Ok(Self {
            width: image.width,
            height: image.height,
            probes: probes.into_iter().map(|(_, probe)| probe).collect(),
        })
    }

    /// The places of the image. It stops after one more than [`MATCHES_MAX`].
    pub(super) fn find(&self, picture: &Picture) -> Step<Vec<Area>> {
        if self.width > picture.width || self.height > picture.height {
            let (width, height) = (picture.width, picture.height);
            return Err(Problem::invalid(format!("the image is larger than the area of {width} x {height} pixels")));
        }
        let (bytes, probes, mut found, mut comparisons) = (&picture.bytes[..], &self.probes[..], Vec::<Area>::new(), 0);
        for y in 0..=picture.height - self.height {
            for x in 0..picture.width - self.width + 1 {
                // Indexes are several times faster than iterators in a debug build.
                let mut equal = 0;
                while equal < probes.len() {
                    let Probe { x: right, y: down, low, high } = &probes[equal];
                    let at = ((y + *down) * picture.width + x + *right) * PIXEL_BYTES;
                    let (blue, green, red) = (bytes[at], bytes[at + 1], bytes[at + 2]);
                    if blue < low[0]
                        || blue > high[0]
                        || green < low[1]
                        || green > high[1]
                        || red < low[2]
                        || red > high[2]
                    {
                        break;
                    }
                    equal += 1;
                }
                comparisons += equal;
                if comparisons > COMPARISONS_MAX {
                    return Err(Problem::failed("too many places resemble the image; give `area` or a smaller image"));
                } else if equal < probes.len() {
                    continue;
                }
                let area = Area { x: x as i32, y: y as i32, width: self.width as u16, height: self.height as u16 };
                // A soft image also matches one pixel beside its place.
                if !found.iter().any(|other| other.x.abs_diff(area.x) <= 2 && other.y.abs_diff(area.y) <= 2) {
                    found.push(area);
                }
                if found.len() > MATCHES_MAX {
                    return Ok(found);
                }
            }
        }
        Ok(found)
    }
}
