//! Damage to the files of a killed process.

use super::{applied, contents, FaultyVolume, Harness, Model, Random, NAME};
use crate::{Error, WriteSet};

const PAGE_BYTES: usize = 4_096;
/// The start of a file says which of the rest is valid.
const HEADER_BYTES: usize = 320;

#[derive(Clone, Copy, Debug)]
enum Harm {
    Flip { at: usize, bits: u8 },
    ZeroPage { at: usize },
    Truncate { at: usize },
}

impl Harm {
    fn apply(self, file: &mut Vec<u8>) {
        match self {
            Self::Flip { at, bits } => file[at] ^= bits,
            Self::ZeroPage { at } => file[at..].iter_mut().take(PAGE_BYTES).for_each(|byte| *byte = 0),
            Self::Truncate { at } => file.truncate(at),
        }
    }

    /// Harms to each page that is in use, and to every `stride`th byte of the header.
    fn all(file: &[u8], stride: usize) -> Vec<Self> {
        let header = (0..file.len().min(HEADER_BYTES)).filter(|at| *at < 32 || at % stride == 0);
        let mut harms: Vec<_> = header.map(|at| Self::Flip { at, bits: 1 }).collect();
        // redb's flags.
        harms.extend([2, 4, 5].map(|bits| Self::Flip { at: 9, bits }));
        harms.extend([8, 32].map(|at| Self::Truncate { at }));
        for (page, at) in file.chunks(PAGE_BYTES).zip((0..).step_by(PAGE_BYTES)) {
            if *page != [0; PAGE_BYTES] {
                let last = at + page.iter().rposition(|byte| *byte != 0).unwrap_or(0);
                harms.extend([Self::Flip { at: last, bits: 16 }, Self::ZeroPage { at }, Self::Truncate { at }]);
            }
        }
        harms
    }
}

/// Kills the embedded engine at several stages, and damages each region of each file in turn. The engine must then have every
/// confirmed row, or refuse to open. A `stride` of 1 damages every byte of the headers.
///
/// # Panics
/// When rows are lost or changed without an error.
pub fn damage_is_never_silent(stride: usize) {
    let (volume, mut random, mut model) = (FaultyVolume::default(), Random(3), Model::new());
    let engine = volume.connect().create(NAME).expect("a new engine");
    for (stage, checkpoints) in [("a log", false), ("a checkpoint", true), ("a log after a checkpoint", false)] {
        for _ in 0..4 {
            let writes: WriteSet = (0..2).map(|_| (random.key(), vec![7; 1 + random.below(1_500)])).collect();
            engine.commit(&writes).expect("a commit");
            model = applied(&model, &writes);
        }
        if checkpoints {
            engine.maintain().expect("a checkpoint");
        }
        let (files, mut refusals) = (volume.files(), 0);
        for (path, harm) in
            files.iter().flat_map(|(path, file)| Harm::all(file, stride).into_iter().map(move |it| (path, it)))
        {
            let mut harmed = files.clone();
            harm.apply(harmed.get_mut(path).expect("the file"));
            let catalog = FaultyVolume::with_files(harmed).connect();
            let open = || catalog.open(NAME)?.map_or(Err(Error::Closed), |engine| contents(&*engine));
            // A refusal must last, so a second start is tried too.
            match open().or_else(|_| open()) {
                Ok(rows) => assert!(rows == model, "{stage}: {harm:?} in {path} went unnoticed"),
                Err(_) => refusals += 1,
            }
        }
        assert!(refusals > 0, "{stage}: nothing was damaged");
    }
}
