//! The browser tests, linked as one binary. `e2e/wasm/browser.spec.ts` runs each module in a page or a worker.
//! `wasm-pack test` runs those that need no provider, in a page.
#![cfg(target_arch = "wasm32")]

#[cfg(not(feature = "xtask"))]
wasm_bindgen_test::wasm_bindgen_test_configure!(run_in_browser);

mod network {
    remuda_tests_wasm::clock_cases!();
    remuda_tests_wasm::fetch_cases!();
    #[cfg(feature = "xtask")]
    remuda_tests_wasm::transport_cases!();
}

mod store {
    remuda_tests_wasm::store_cases!();
}

mod topics {
    remuda_tests_wasm::cases!(
        topics: a_hundred_more_schedules_hold,
        a_page_that_is_killed_at_any_step_loses_and_repeats_nothing,
        two_connections_process_each_envelope_once,
    );
}

#[cfg(feature = "xtask")]
mod typed_topics {
    remuda_tests_wasm::cases!(
        typed_topics: all_three_positions_resume,
        two_tabs_apply_each_envelope_once,
        a_refused_token_is_replaced,
        failures_have_the_codes_of_the_package,
        clear_topics_open_and_are_encrypted_by_default,
        an_expired_message_is_skipped_and_deleted,
    );
}

/// A longer run of the schedules in `topics`.
#[cfg(feature = "xtask")]
mod schedules {
    remuda_tests_wasm::cases!(topics: a_thousand_schedules_hold);
}

mod vectors {
    remuda_tests_wasm::families! {
        decoding = "decode",
        preimages = "preimage",
        endpoints = "endpoint",
        grants = "grant",
        retention = "retention",
        bps = "bps",
        streaming = "streaming",
        watchtower = "watchtower",
        large_batches = "fast-large",
        signatures = "signature",
        trees = "tree",
        scoped_checkpoints = "fast-scoped",
        full_checkpoints = "fast-full",
        transitions = "transition",
        sessions = "session",
        append_chains = "append",
        groups = "group",
        keys = "keys",
        evidence = "evidence",
        snapshots = "snapshot",
        audits = "audit",
    }
}
