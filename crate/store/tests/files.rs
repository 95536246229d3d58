use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex};

use redb::TableDefinition;
use remuda_store::conformance::{FaultyVolume, Harness};
use remuda_store::embedded::{DataFolder, Directory, File, Volume};
use remuda_store::{Catalog, Engine, Error, WriteSet};

fn folder(path: &Path) -> DataFolder {
    DataFolder::new(Directory::new(path))
}

fn set(engine: &dyn Engine, key: &[u8], value: Option<&[u8]>) {
    let mut writes = WriteSet::default();
    writes.set(key.to_vec(), value.map(<[u8]>::to_vec));
    engine.commit(&writes).unwrap();
}

fn write_format_1(path: &Path) {
    let database = redb::Database::create(path).unwrap();
    let transaction = database.begin_write().unwrap();
    transaction
        .open_table(TableDefinition::<&str, &[u8]>::new("meta"))
        .unwrap()
        .insert("seed", &b"secret"[..])
        .unwrap();
    let mut log = transaction.open_table(TableDefinition::<(u8, u64), &[u8]>::new("log")).unwrap();
    log.insert((1, 258), &b"record"[..]).unwrap();
    drop(log);
    transaction.commit().unwrap();
}

#[test]
fn the_migration_of_format_1_survives_a_crash_at_every_write() {
    let temporary = tempfile::tempdir().unwrap();
    write_format_1(&temporary.path().join("old"));
    let old = fs::read(temporary.path().join("old")).unwrap();
    for successes in 0.. {
        let volume = FaultyVolume::default();
        let file = volume.open("provider.redb").unwrap();
        file.write_at(0, &old).and_then(|()| file.sync()).unwrap();
        volume.fail_after(Some(successes));
        let interrupted = volume.connect().open("");
        volume.crash();
        volume.fail_after(None);
        let engine = volume.connect().open("").unwrap().unwrap();
        assert_eq!(engine.get(b"meta\0seed").unwrap().unwrap(), b"secret");
        assert_eq!(engine.get(b"log\0\x01\0\0\0\0\0\0\x01\x02").unwrap().unwrap(), b"record");
        if interrupted.is_ok() {
            assert!(successes > 10);
            break;
        }
    }
}

#[test]
fn a_release_of_format_1_cannot_take_the_file_for_an_empty_one() {
    let temporary = tempfile::tempdir().unwrap();
    folder(temporary.path()).create("").unwrap().close().unwrap();
    let database = redb::Database::create(temporary.path().join("provider.redb")).unwrap();
    assert!(database.begin_write().unwrap().open_table(TableDefinition::<&str, &[u8]>::new("meta")).is_err());
}

#[test]
fn a_folder_is_open_once_at_a_time() {
    let temporary = tempfile::tempdir().unwrap();
    let engine = folder(temporary.path()).create("").unwrap();
    engine.erase().unwrap();
    assert_eq!(folder(temporary.path()).open("").unwrap_err(), Error::InUse);
    engine.close().unwrap();
    assert!(folder(temporary.path()).open("").unwrap().is_some());
}

#[test]
fn damage_is_found_when_the_file_opens() {
    let harms: [fn(&mut Vec<u8>); 3] = [
        |file| file.truncate(file.len() / 2),
        |file| file[..64].fill(1),
        |file| file.iter_mut().filter(|byte| **byte == 0xa7).for_each(|byte| *byte = 0xa6),
    ];
    for harm in harms {
        let temporary = tempfile::tempdir().unwrap();
        let engine = folder(temporary.path()).create("").unwrap();
        set(&*engine, b"key", Some(&[0xa7; 50_000]));
        engine.close().unwrap();
        let path = temporary.path().join("provider.redb");
        let mut file = fs::read(&path).unwrap();
        harm(&mut file);
        fs::write(&path, file).unwrap();
        let opened = folder(temporary.path()).open("");
        assert!(matches!(opened, Err(Error::Damaged(_))), "{opened:?}");
    }
}

#[test]
fn a_lost_log_is_damage_after_a_crash_and_harmless_after_a_close() {
    for is_closed in [false, true] {
        let volume = FaultyVolume::default();
        let engine = volume.connect().create("").unwrap();
        set(&*engine, b"key", Some(b"value"));
        if is_closed {
            engine.close().unwrap();
        }
        volume.crash();
        volume.remove("provider.wal").unwrap();
        match volume.connect().open("") {
            Ok(engine) => assert!(is_closed && engine.unwrap().get(b"key").unwrap().is_some()),
            Err(error) => assert!(!is_closed && matches!(error, Error::Damaged(_))),
        }
    }
}

#[test]
fn files_from_different_times_are_damage() {
    let volume = FaultyVolume::default();
    let engine = volume.connect().create("").unwrap();
    let earlier = volume.files();
    for key in [b"a", b"b"] {
        engine.maintain().unwrap();
        set(&*engine, key, Some(b"value"));
        engine.maintain().unwrap();
    }
    for (path, file) in earlier {
        let mut files = volume.files();
        files.insert(path, file);
        let opened = FaultyVolume::with_files(files).connect().open("");
        assert!(matches!(opened, Err(Error::Damaged(_))), "{opened:?}");
    }
}

#[test]
fn erasing_removes_deleted_values_from_every_file() {
    let volume = FaultyVolume::default();
    let engine = volume.connect().create("").unwrap();
    set(&*engine, b"key", Some(b"a deleted secret"));
    engine.maintain().unwrap();
    set(&*engine, b"key", None);
    assert!(volume.contains(b"a deleted secret"));
    engine.erase().unwrap();
    assert!(!volume.contains(b"a deleted secret"));
}

#[test]
fn freed_space_is_reused() {
    let engine = FaultyVolume::default().connect().create("").unwrap();
    let mut sizes = Vec::new();
    for round in 0..30_u8 {
        for row in 0..20 {
            set(&*engine, &[round, row], Some(&[row; 10_000]));
            set(&*engine, &[round.wrapping_sub(1), row], None);
        }
        engine.maintain().unwrap();
        sizes.push(engine.stored_bytes().unwrap());
    }
    assert!(sizes[10..].iter().max() <= sizes[..10].iter().max(), "{sizes:?}");
}

#[cfg(unix)]
#[test]
fn files_become_private_in_an_existing_folder() {
    use std::os::unix::fs::PermissionsExt;
    let temporary = tempfile::tempdir().unwrap();
    let path = |name| temporary.path().join(name);
    folder(temporary.path()).create("").unwrap().close().unwrap();
    fs::set_permissions(path("provider.redb"), fs::Permissions::from_mode(0o644)).unwrap();
    let _open = (folder(temporary.path()).open("").unwrap(), folder(temporary.path()).create("a").unwrap());
    for name in ["provider.redb", "provider.wal", "streams", "streams/a", "streams/a/provider.redb"] {
        assert_eq!(fs::metadata(path(name)).unwrap().permissions().mode() & 0o077, 0, "{name}");
    }
}

#[test]
fn git_ignores_a_new_folder_but_no_folder_of_the_user() {
    let project = tempfile::tempdir().unwrap();
    Directory::new(project.path()).create_ignored().unwrap();
    Directory::new(project.path().join("var/data")).create_ignored().unwrap();
    let list = |folder: &str| fs::read_to_string(project.path().join(folder).join(".gitignore")).ok();
    assert_eq!([list("."), list("var"), list("var/data")], [None, None, Some("*\n".to_owned())]);
}

#[test]
fn new_files_in_a_private_folder_have_names_that_vite_refuses_and_keep_them_elsewhere() {
    let project = tempfile::tempdir().unwrap();
    let (private, moved) = (project.path().join(".remuda-private/host"), project.path().join("moved"));
    let names = |folder: &Path| {
        let mut names: Vec<_> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        names.sort();
        names
    };
    folder(&private).create("a").unwrap().close().unwrap();
    assert_eq!(names(&private.join("streams/a")), [".env.provider.redb", ".env.provider.wal"]);

    fs::rename(&private, &moved).unwrap();
    folder(&moved).open("a").unwrap().expect("the moved stream").close().unwrap();
    assert_eq!(names(&moved.join("streams/a")), [".env.provider.redb", ".env.provider.wal"]);

    fs::write(moved.join("streams/a/provider.redb"), "another copy").unwrap();
    let refusal = folder(&moved).open("a").unwrap_err().to_string();
    assert!(refusal.contains("Move the outdated one"), "{refusal}");

    let earlier = project.path().join(".remuda-private/.git/host");
    folder(&earlier).create("").unwrap().close().unwrap();
    assert_eq!(names(&earlier), ["provider.redb", "provider.wal"]);
}

/// A volume that runs a task when the replacement of a database is opened.
#[derive(Clone)]
struct Interrupting(FaultyVolume, Arc<Mutex<Option<Task>>>);

type Task = Box<dyn FnOnce() + Send>;

impl std::fmt::Debug for Interrupting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl Volume for Interrupting {
    fn open(&self, path: &str) -> std::io::Result<Arc<dyn File>> {
        let task = self.1.lock().unwrap().take_if(|_| path == "provider.redb.new");
        task.into_iter().for_each(|task| task());
        self.0.open(path)
    }

    fn size(&self, path: &str) -> std::io::Result<u64> {
        self.0.size(path)
    }

    fn rename(&self, from: &str, to: &str) -> std::io::Result<()> {
        self.0.rename(from, to)
    }

    fn remove(&self, path: &str) -> std::io::Result<()> {
        self.0.remove(path)
    }

    fn list(&self, path: &str) -> std::io::Result<Vec<String>> {
        self.0.list(path)
    }
}

#[test]
fn a_commit_during_a_rewrite_neither_waits_nor_is_lost_in_a_crash_at_any_write() {
    for successes in 0.. {
        let volume = Interrupting(FaultyVolume::default(), Arc::default());
        let engine = DataFolder::new(volume.clone()).create("").unwrap();
        set(&*engine, b"kept", Some(b"old"));
        set(&*engine, b"deleted", Some(b"old"));
        let (writer, disk) = (Arc::clone(&engine), volume.0.clone());
        *volume.1.lock().unwrap() = Some(Box::new(move || {
            set(&*writer, b"added", Some(b"new"));
            writer.maintain().unwrap();
            set(&*writer, b"deleted", None);
            disk.fail_after(Some(successes));
        }));
        let outcome = engine.erase();
        volume.0.crash();
        volume.0.fail_after(None);
        let engine = volume.0.connect().open("").unwrap().unwrap();
        let values = [&b"kept"[..], b"added", b"deleted"].map(|key| engine.get(key).unwrap());
        assert_eq!(values, [Some(b"old".to_vec()), Some(b"new".to_vec()), None], "after {successes} writes");
        if outcome.is_ok() {
            assert!(successes > 10);
            break;
        }
    }
}
