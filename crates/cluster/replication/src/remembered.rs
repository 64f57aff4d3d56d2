//! Caches data from the applied state until the next log entry is applied, so that regular checks of an idle group read
//! nothing.
//!
//! Invariant: the index is read before the state, so the cached data is never older than its index.

/// Cached data, with the index of the last applied entry before it was read.
#[derive(Debug)]
pub struct Remembered<T>(Option<(u64, T)>);

impl<T> Default for Remembered<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T: Clone> Remembered<T> {
    /// The cached data if `applied` is still the index of the last applied entry. Otherwise the result of `read`.
    ///
    /// # Errors
    /// Those of `read`. Then the cache is empty.
    pub fn get<E>(&mut self, applied: Option<u64>, read: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        if let Some((index, value)) = &self.0
            && Some(*index) == applied
        {
            return Ok(value.clone());
        }
        let value = read()?;
        self.0 = applied.map(|index| (index, value.clone()));
        Ok(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_read_again_only_once_more_is_applied() {
        let (mut remembered, mut reads) = (Remembered::default(), 0);
        let mut get = |applied| {
            remembered.get(applied, || {
                reads += 1;
                if reads == 4 { Err("the disk") } else { Ok(reads) }
            })
        };
        assert_eq!([get(None), get(None)], [Ok(1), Ok(2)], "without an applied index, nothing can be cached");
        assert_eq!([get(Some(5)), get(Some(5))], [Ok(3), Ok(3)]);
        assert_eq!(get(Some(6)), Err("the disk"));
        assert_eq!([get(Some(6)), get(Some(6))], [Ok(5), Ok(5)], "a failure clears the cache");
    }
}
