import { MemoryBroker } from '@metad/client/testing';
import { createNatsSubjectBuilders, startsWithJsonArray } from '@metad/contract';
import { DEFAULT_NAMESPACE_QUOTA, TransactionDriver } from '@metad/state-machine';
import { MemoryPartitions } from '../../../libs/client/src/testing/double/memory-partitions.js';
import { MemoryQueryHandler } from '../../../libs/client/src/testing/double/memory-query-handler.js';
import { MemoryWatchHandler } from '../../../libs/client/src/testing/double/memory-watch-handler.js';
import { parseKinds } from '../../../libs/client/src/testing/double/parse-kinds.js';
import { CommandAdmission } from '../../../src/command/admission/command-admission.js';
import { DiskReserveGuard } from '../../../src/command/admission/disk-reserve-guard.js';
import { FairQueue } from '../../../src/command/admission/fair-queue.js';
import { RejectedBytesQuota } from '../../../src/command/admission/rejected-bytes-quota.js';
import { StorageGuard } from '../../../src/command/admission/storage-guard.js';
import { WorkQueue } from '../../../src/command/admission/work-queue.js';
import { CommandDispatcher } from '../../../src/command/command-dispatcher.js';
import { CommandProposer } from '../../../src/command/command-proposer.js';
import { CommandRejectionEmitter } from '../../../src/command/command-rejection-emitter.js';
import { CommandReporter } from '../../../src/command/command-reporter.js';
import { CommandRouter } from '../../../src/command/command-router.js';
import { CommandSealer } from '../../../src/command/command-sealer.js';
import { LeaderWaitQueue } from '../../../src/command/leader-wait-queue.js';
import { LockQueueService } from '../../../src/command/lock-queue.service.js';
import { SetRecordService } from '../../../src/command/set-record.service.js';
import { SubmitCommandHandler } from '../../../src/command/submit-command.handler.js';
import { SubmitCommand } from '../../../src/command/submit-command.js';
import { createStubKindsRefresher } from '../../../src/consensus/kinds/testing/applied.js';
import { NamespaceLimiters } from '../../../src/limits/namespace-limiters.js';
import { NodeLoad } from '../../../src/limits/node-load.js';
import { EndpointStatistics } from '../../../src/transport/nats/endpoint-statistics.js';
import {
  createUnbatchedNatsRequest,
  handleRequestBatch,
} from '../../../src/transport/nats/nats-request.js';
import { QueryQueue } from '../../../src/transport/nats/query-queue.js';
import { createSubjectParser } from '../../../src/transport/nats/subject-reader.js';
import { tickMs, type TickClock } from './tick-clock.js';

const subjects = createNatsSubjectBuilders('metad.v1');

/**
 * The leader of a single partition, with the real path of a command from its NATS message to the state
 * machine. In place of Raft, it commits `entriesPerSecond` in order of their proposal.
 */
export class SlowNode {
  readonly broker = new MemoryBroker(false);
  /** The quotas that differ from the defaults, by namespace. */
  readonly quotas = {};
  entriesPerSecond = 400;
  readonly partitions: MemoryPartitions;
  readonly keys;
  readonly setRecordService: SetRecordService;
  private readonly connection = this.broker.connect();
  private readonly load: NodeLoad;
  private readonly proposals = [];

  constructor(
    private readonly clock: TickClock,
    kinds: object[],
  ) {
    const layout = { partitions: 1 };
    const partitions = (this.partitions = new MemoryPartitions(
      parseKinds(kinds),
      layout,
      clock.now(),
    ));
    const { incarnation, level: featureLevel, now } = partitions;
    const load = (this.load = new NodeLoad(clock));
    const known = { now, registry: now.registry };
    const directory = {
      cluster: () => ({ incarnation, featureLevel }),
      partitionOf: () => 1,
      isGathered: () => false,
    };
    const machines = { has: () => true, user: () => partitions.machine(1) };
    const raft = { onLeaderChange() {}, diskShortage: () => null, memoryShortage: () => null };
    const propose = (_, entry) =>
      new Promise((resolve) => this.proposals.push(() => resolve(partitions.apply(1, entry))));
    const consensus = { node: raft, serves: () => true, propose };
    const quotas = {
      isOwn: () => true,
      of: (namespace) => ({ ...DEFAULT_NAMESPACE_QUOTA, ...this.quotas[namespace] }),
    };
    const propagator = { propagate: () => null, checkCommandNames: () => undefined };
    this.keys = { ...partitions.keys, inUse: new Map() };

    const router = new CommandRouter(known, directory);
    const workQueue = new WorkQueue({ fairWindow: 32 }, clock, machines, load);
    const fairQueue = new FairQueue({ fairWindow: 32 }, clock, machines, load);
    const admission = new CommandAdmission(
      new NamespaceLimiters(quotas, clock, load),
      workQueue,
      fairQueue,
    );
    const storage = new StorageGuard(
      directory,
      machines,
      clock,
      { isFull: () => false },
      quotas,
      raft,
    );
    const driver = new TransactionDriver({ clock, machine: machines.user });
    const proposer = new CommandProposer(
      consensus,
      directory,
      driver,
      propagator,
      clock,
      storage,
      new DiskReserveGuard(raft, storage, clock),
      new RejectedBytesQuota(quotas, storage, propagator, clock, driver),
      router,
    );
    const locks = new LockQueueService(proposer, consensus, machines, partitions, clock);
    const handler = new SubmitCommandHandler(
      new CommandSealer(known, this.keys, workQueue),
      router,
      admission,
      new CommandDispatcher(consensus, router, proposer, null, locks),
      new CommandReporter({ commandAnswered() {} }, new CommandRejectionEmitter(console), null),
      createStubKindsRefresher(known),
      new LeaderWaitQueue(clock),
      { answerOrRethrow: (_submission, _ticket, error: Error) => Promise.reject(error) },
    );
    this.setRecordService = new SetRecordService(
      router,
      consensus,
      proposer,
      null,
      null,
      this.keys,
    );

    const submit = (request, partition) =>
      answer(request, () => handler.execute(new SubmitCommand(request, partition)));
    this.serve(subjects.commands, (request) =>
      admission.intake.admit(request, () => submit(request)),
    );
    this.serve(subjects.leaderCommand(1), (request) => submit(request, 1));
    this.serveReads();
    this.commit();
  }

  /** The rows of the metric of refusals. */
  get refusals() {
    const [, read] = this.load.metrics['metad_refusals_total{share,namespace,limit}'];
    return read();
  }

  private readonly commit = () => {
    this.partitions.advance(this.clock.now() - this.partitions.time);
    for (const apply of this.proposals.splice(0, (this.entriesPerSecond * tickMs) / 1_000)) apply();
    this.clock.after(tickMs, this.commit);
  };

  /** The client sends lookups to the shared subject, because nothing answers those to the leader. */
  private serveReads() {
    const { partitions } = this;
    const queries = new MemoryQueryHandler(partitions);
    const watches = new MemoryWatchHandler(partitions, this.connection);
    const queue = new QueryQueue(this.load.on('queries'), this.clock);
    const query = (request) =>
      answer(request, () => queries.answer(request.names, request.read().body));
    this.serve(subjects.queries, (request) => queue.run(request, query));
    this.serve(subjects.watches, (request) =>
      answer(request, () => watches.answer(request.names, request.read().body)),
    );
    const { incarnation, map } = partitions;
    this.broker.answer(subjects.admin('_any', 'cluster', 'map'), () => ({
      incarnation,
      map: map.data,
    }));
  }

  private serve(subject, handle) {
    const endpoint = {
      settings: { requestBytesMax: 65_536, logger: console },
      handle,
      addressOf: createSubjectParser(subjects, subject),
      since: 0,
      isForClients: subject.includes('*'),
      payloadBytesMax: () => 1024 * 1024,
      statistics: new EndpointStatistics(),
      unanswered: new Set(),
      publish: (replyTo, payload) => this.connection.publish(replyTo, payload),
    };
    const callback = (_, message) =>
      startsWithJsonArray(message.data)
        ? handleRequestBatch(endpoint, message)
        : handle(createUnbatchedNatsRequest(endpoint, message));
    this.connection.subscribe(subject, { callback });
  }
}

function answer(request, compute) {
  Promise.resolve()
    .then(compute)
    .then(
      (reply) => request.reply(reply),
      (error) => request.reject(error),
    );
}
