/**
 * Test support for Raft: in-memory adapters, a simulated disk, interaction scripts and the
 * deterministic simulation. The same seed always produces the same simulation run.
 * `libs/raft/SPEC.md` lists the invariants that these tools check.
 */
export { ReplicaGroup, perform } from './replica-group.js';
export { runScript, purposeOf } from './interaction/script.js';
export { SimulatedDisk, PowerLoss } from './simulated-disk.js';
export type { CrashFate, DiskOperation } from './simulated-disk.js';
export { drawPlan, focused } from './simulation/faults/plan.js';
export { SABOTAGES as PLANTED_BUGS } from './simulation/faults/sabotage.js';
export type { Sabotage } from './simulation/faults/sabotage.js';
export { simulate } from './simulation/simulate.js';
export type { Level as SimulationLevel } from './simulation/simulate.js';
export { replayCommand } from './simulation/cli/arguments.js';
export { linearizabilityFault } from './simulation/workload/history.js';
export type { Operation } from './simulation/workload/history.js';
export { MemoryLogContent, MemoryNodeLog } from './memory/memory-node-log.js';
export { MemorySnapshotStore } from './memory/memory-snapshot-store.js';
export { MemoryHub } from './memory/memory-transport.js';
