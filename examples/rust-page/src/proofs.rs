//! Checks a receipt, a lane proof and a snapshot anchor, as an auditor would.

use leptos::prelude::*;
use remuda::audit::Unproven;
use remuda::wire::Bytes32;
use remuda::{Failure, Receipt, Remuda};

use crate::Alert;

#[component]
pub fn Proofs(remuda: Remuda, lane: Bytes32, receipt: RwSignal<Option<Receipt>>, alert: Alert) -> impl IntoView {
    let (lines, set_lines) = signal(Vec::new());
    let run = move |_| {
        let (remuda, Some(receipt)) = (remuda.clone(), receipt.get()) else { return };
        set_lines.set(Vec::new());
        alert.spawn(async move {
            set_lines.set(check(&remuda, lane, &receipt).await?);
            Ok(())
        });
    };
    let item = |(proven, limits)| view! { <li>{proven} <small>"Not proven: " {limits} "."</small></li> };
    view! {
        <button on:click=run disabled=move || receipt.read().is_none()>"Check my last message"</button>
        <ul aria-label="Proofs">{move || lines.get().into_iter().map(item).collect_view()}</ul>
    }
}

/// Each check gives a proven fact and its limits. The checked bytes can be saved, and checked again without a connection.
async fn check(remuda: &Remuda, lane: Bytes32, receipt: &Receipt) -> Result<Vec<(String, String)>, Failure> {
    let verifier = remuda.verifier().await?;
    let verdict = verifier.receipt(receipt)?;
    let sequence = receipt.record_id.sequence();
    let mut lines = vec![(format!("Receipt: the provider signed for record {sequence}."), join(&verdict.unproven))];

    let proof = verifier.lane_proof(remuda.lane_proof(lane, receipt.record_id).await?)?;
    let count = proof.count(lane)?;
    lines.push((format!("Lane proof: its batch has {count} of this chat's records."), join(&proof.unproven)));

    if let Some(snapshot) = remuda.snapshot(remuda.document_lane("rules")).await? {
        let anchor = verifier.anchor(&snapshot.manifest, &snapshot.receipt)?;
        lines.push(("Anchor: the snapshot of the rules ends at a signed checkpoint.".into(), join(&anchor.unproven)));
    }
    Ok(lines)
}

fn join(limits: &[Unproven]) -> String {
    limits.iter().map(Unproven::to_string).collect::<Vec<_>>().join("; ")
}
