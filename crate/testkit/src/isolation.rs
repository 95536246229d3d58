//! Process isolation for tests that read a process-wide counter, such as allocated bytes or computed hashes.

use std::process::Command;

const CHILD: &str = "REMUDA_ISOLATED_TEST";

/// Runs the calling test again, alone in a child process, and returns `true` when it passed there.
/// Returns `false` inside that child, which must then run the test's body.
///
/// # Panics
/// When the test fails in the child.
pub fn ran_in_own_process() -> bool {
    if std::env::var_os(CHILD).is_some() {
        return false;
    }
    let thread = std::thread::current();
    let name = thread.name().expect("the test harness names each thread after its test");
    let mut child = Command::new(std::env::current_exe().expect("the test binary has a path"));
    let output =
        child.args(["--exact", name, "--test-threads=1"]).env(CHILD, "1").output().expect("the test binary starts");
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(report.contains("ok. 1 passed"), "{report}{}", String::from_utf8_lossy(&output.stderr));
    true
}
