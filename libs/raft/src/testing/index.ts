/**
 * Test support for Raft: in-memory adapters, a simulated disk, interaction scripts and the
 * deterministic simulation. The same seed always produces the same simulation run.
 * `libs/raft/SPEC.md` lists the invariants that these tools check.
 */
export { ReplicaGroup, processReady } from './replica-group.js';
export { runInteractionScript, readScriptHeaderComment } from './interaction/script.js';
export { SimulatedDisk, PowerLoss } from './simulated-disk.js';
export type { UnsyncedDataCrashPolicy, DiskOperation } from './simulated-disk.js';
export { generateSimulationPlan, restrictSimulationPlan } from './simulation/faults/plan.js';
export { ALL_PLANTED_BUGS as PLANTED_BUGS } from './simulation/faults/planted-bugs.js';
export type { PlantedBug } from './simulation/faults/planted-bugs.js';
export { runSimulation } from './simulation/simulate.js';
export type { SimulationDetailLevel as SimulationLevel } from './simulation/simulate.js';
export { shellCommandToReplaySeed } from './simulation/cli/arguments.js';
export { findLinearizabilityViolation } from './simulation/workload/history.js';
export type { RegisterOperation } from './simulation/workload/history.js';
export { MemoryLogContent, MemoryNodeLog } from './memory/memory-node-log.js';
export { MemorySnapshotStore } from './memory/memory-snapshot-store.js';
export { MemoryArchive } from './memory/memory-archive.js';
export { MemoryNetwork } from './memory/memory-network.js';
