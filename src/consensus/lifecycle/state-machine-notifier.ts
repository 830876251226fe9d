import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import type { AppliedEntry } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';
import type { AppliedKindSet } from '@metad/kinds/rules';
import type { SystemState } from '@metad/state-machine';
import { TRACING_TOKEN } from '../../common/tokens.js';
import { LocalEntrySource } from '../../events/local-entry-source.js';
import type { CommandTracer } from '../../telemetry/tracing/command-tracer.js';
import { KnownKinds } from '../state/known-kinds.js';
import { RulesAgreement } from '../rules/rules-agreement.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import {
  PartitionStateMachines,
  type StateMachineListener,
} from '../state/partition-state-machines.js';

/**
 * Passes each state machine notification, such as an applied entry, to the Nest providers that need
 * it. The providers are called synchronously and in a fixed order. If each provider subscribed by
 * itself, the order would depend on Nest's initialization order.
 */
@Injectable()
export class StateMachineNotifier implements StateMachineListener, OnModuleInit {
  constructor(
    private readonly machines: PartitionStateMachines,
    private readonly entrySource: LocalEntrySource,
    private readonly kinds: KnownKinds,
    private readonly rulesAgreement: RulesAgreement,
    private readonly directory: PartitionDirectory,
    @Inject(TRACING_TOKEN) private readonly tracer: CommandTracer | null,
  ) {}

  onModuleInit(): void {
    this.machines.subscribe(this);
  }

  applied(entry: AppliedEntry, bytes: number): void {
    this.tracer?.applied(entry);
    this.entrySource.applied(entry, bytes);
  }

  restored(partition: PartitionId, index: LogIndex): void {
    this.entrySource.restored(partition, index);
  }

  kindsTakenUp(kinds: AppliedKindSet): void {
    this.kinds.learn({ kinds });
  }

  /**
   * Passes a new cluster state to the providers that depend on it. `PartitionDirectory` is updated
   * last, so that the other providers are already up to date when its listeners run.
   */
  clusterChanged(state: SystemState): void {
    this.kinds.learn(state);
    this.rulesAgreement.learn(state);
    this.directory.update(state);
  }
}
