import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import type { AppliedEntry } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';
import type { KindsState } from '@metad/kinds/rules';
import type { SystemState } from '@metad/state-machine';
import { TRACING } from '../common/tokens.js';
import { LiveEventSource } from '../events/live-event-source.js';
import type { Tracing } from '../telemetry/tracing/tracing.js';
import { KnownKinds } from './known-kinds.js';
import { RulesAgreement } from './membership/rules-agreement.js';
import { PartitionDirectory } from './partition-directory.js';
import { PartitionStateMachines, type StateMachineListener } from './partition-machines.js';

/**
 * Passes each notification of the state machines, synchronously, to the providers that depend on
 * it. They do not subscribe one by one, because their order would then depend on the order in
 * which Nest initializes them.
 */
@Injectable()
export class StateMachineNotifier implements StateMachineListener, OnModuleInit {
  constructor(
    private readonly machines: PartitionStateMachines,
    private readonly events: LiveEventSource,
    private readonly kinds: KnownKinds,
    private readonly rules: RulesAgreement,
    private readonly directory: PartitionDirectory,
    @Inject(TRACING) private readonly tracing: Tracing | null,
  ) {}

  onModuleInit(): void {
    this.machines.subscribe(this);
  }

  applied(entry: AppliedEntry, bytes: number): void {
    this.tracing?.applied(entry);
    this.events.applied(entry, bytes);
  }

  restored(partition: PartitionId, index: LogIndex): void {
    this.events.restored(partition, index);
  }

  kindsTakenUp(kinds: KindsState): void {
    this.kinds.learn({ kinds });
  }

  /** Updates the directory last, so that its listeners see the new kinds and rules. */
  clusterChanged(state: SystemState): void {
    this.kinds.learn(state);
    this.rules.learn(state);
    this.directory.update(state);
  }
}
