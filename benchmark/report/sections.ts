/**
 * Selects the saved figures that `docs/benchmarks.md` shows. Many benchmarks also record a baseline
 * such as the plain command rate; those rows are left out, so that each figure appears once.
 */
export interface Section {
  /** The name of the benchmark, and of its file in `benchmark/results`. */
  readonly what: string;
  readonly group: keyof typeof GROUPS;
  /** The arguments that follow the benchmark's name in its command. */
  readonly argument?: string;
  readonly title: string;
  readonly method: string;
  /** `name` finds a row of the saved result; the page shows its value with `label` and `unit`. */
  readonly figures: readonly (readonly [name: string | RegExp, label: string, unit: string])[];
  /** A table of figures that were measured on several subjects, in rows named `<subject>: <figure>`. */
  readonly grid?: Readonly<Record<'subjects' | 'figures', readonly NameAndLabel[]>>;
  /** Figures that were measured at several sizes, in rows named `<name> at <records>`. */
  readonly series?: readonly NameAndLabel[];
}

/** The headings under which the page shows the sections, in their order. */
export const GROUPS = {
  writes: 'Writes and rules',
  reads: 'Queries and caches',
  administration: 'Administration',
  faults: 'Faults and overload',
  sizing: 'Memory and scale',
};

type NameAndLabel = readonly [name: string, label: string];

export const SECTIONS: readonly Section[] = [
  {
    what: 'failover',
    group: 'faults',
    title: 'Failover',
    method:
      'The leader is killed with SIGKILL 20 times while a client writes every 10 ms. The result ' +
      'is the longest gap between two acknowledged writes. Both stores use their default timeouts.\n\n' +
      'The leader is then frozen with SIGSTOP 10 times for 8 seconds, while a client library writes or ' +
      'reads one of its records every 20 ms. A call is slow if it fails or takes more than 250 ms. ' +
      "etcd's client connects only to the followers.",
    figures: [
      ['metad', 'metad, median', 'ms'],
      ['metad, the worst of all', 'metad, worst', 'ms'],
      ['etcd', 'etcd, median', 'ms'],
      ['etcd, the worst of all', 'etcd, worst', 'ms'],
      ['metad, frozen leader', 'metad, frozen leader, median', 'slow calls of 400'],
      ['etcd, frozen leader', 'etcd, frozen leader, median', 'slow calls of 400'],
    ],
  },
  {
    what: 'idle',
    group: 'sizing',
    title: 'Idle CPU and memory',
    method:
      'CPU use is the sum of three idle nodes over the same 30 s, beginning 45 s after their start. ' +
      'It does not include PostgreSQL. Memory is the resident set of the largest node a minute ' +
      'after 100,000 records were inserted at the highest rate. The peak is the largest resident set ' +
      'that any node had until then. The nodes run with `MALLOC_ARENA_MAX=1`, as in the image.',
    figures: [
      ['metad, 8 partitions: idle', 'CPU, metad', '% of a core'],
      ['metad, 1024 partitions: idle', 'CPU, metad with 1,024 partitions', '% of a core'],
      ['metad with tables: idle', 'CPU, metad with tables', '% of a core'],
      ['broker: idle', "CPU, metad's broker", '% of a core'],
      ['etcd: idle', 'CPU, etcd', '% of a core'],
      [/^metad, no tables: memory/, 'Memory, metad', 'MB'],
      [/^metad, tables on: memory/, 'Memory, metad with tables', 'MB'],
      [/^etcd: memory/, 'Memory, etcd', 'MB'],
      [/^metad, no tables: peak memory/, 'Peak memory, metad', 'MB'],
      [/^metad, tables on: peak memory/, 'Peak memory, metad with tables', 'MB'],
      [/^etcd: peak memory/, 'Peak memory, etcd', 'MB'],
    ],
  },
  {
    what: 'restart',
    group: 'sizing',
    title: 'Restart',
    method:
      'The cluster gets 1,000,000 records and then 1,000 updates per second for a minute, with the ' +
      'default settings and without tables. Each node is then killed with SIGKILL and started ' +
      'again. The results are means of the three nodes, until they are ready.',
    figures: [
      ['CPU', 'CPU time', 's'],
      ['until ready', 'Elapsed time', 's'],
    ],
  },
  {
    what: 'partitions',
    group: 'sizing',
    title: 'More partitions',
    method:
      'Two clusters with a spread namespace and without tables take eight turns of 3 s, with 256 updates outstanding. The ' +
      'relative throughput is the median of the ratios of the turns.\n\n' +
      'With 1,024 partitions, few of the outstanding updates share a partition. Almost every update ' +
      'therefore takes its own Raft append, log record and apply step.',
    figures: [
      ['relative rate', 'Throughput with 1,024 partitions, relative to 8', ''],
      ['8 partitions: CPU', 'CPU time per write, 8 partitions', 'µs'],
      ['1024 partitions: CPU', 'CPU time per write, 1,024 partitions', 'µs'],
    ],
  },
  {
    what: 'growth',
    group: 'sizing',
    title: 'More records',
    method:
      'The load is 256 outstanding requests, without tables. One cluster is filled in steps. Its ' +
      'rates are medians of four turns, relative to a second cluster that keeps 10,000 records. ' +
      'Memory is the resident set of the largest node under load. The restart is that of one follower after ' +
      'SIGKILL, and varies with the time since its last snapshots.',
    figures: [],
    series: [
      ['commands', 'Relative write rate'],
      ['reads', 'Relative read rate'],
      ['memory', 'Memory, MB'],
      ['restart', 'CPU time of a restart, s'],
    ],
  },
  {
    what: 'import',
    group: 'writes',
    title: 'Import',
    method:
      '`metactl import` sends 100,000 new records to a cluster with tables. The time runs from the ' +
      'start of the program until the tables hold all records. etcd gets as many puts from the ' +
      'minimal client, with 256 outstanding. Rates are medians of three turns.',
    figures: [
      ['metactl import', '`metactl import`', 'records per second'],
      ['puts to etcd', 'Puts to etcd', 'records per second'],
    ],
  },
  {
    what: 'moves',
    group: 'writes',
    title: 'Moves and placements',
    method:
      '100,000 small records use room in 300 cells through a reference. A move gives one of them a ' +
      'random cell, and a placement creates a record in the one hot cell. metad has tables ' +
      'and 256 outstanding calls of the Node client. PostgreSQL has a synchronous standby, ' +
      '32 connections, and a trigger that updates the cells. The results are medians of five rounds of 2 s.',
    figures: [
      ['moves, ratio to PostgreSQL', 'Moves, ratio of metad to PostgreSQL', ''],
      ['placements, ratio to PostgreSQL', 'Placements, ratio of metad to PostgreSQL', ''],
      ['metad: moves under a condition, of moves', 'Moves under a condition, relative rate', ''],
      ['metad: adding the rule', 'Adding the rule to the records while they move', 's'],
    ],
    grid: {
      subjects: [
        ['metad', 'metad'],
        ['PostgreSQL', 'PostgreSQL'],
      ],
      figures: [
        ['puts', 'Plain puts per second'],
        ['moves', 'Moves per second'],
        ['relative moves', 'Relative to puts'],
        ['placements', 'Placements per second'],
        ['relative placements', 'Relative to puts'],
      ],
    },
  },
  {
    what: 'choices',
    group: 'writes',
    argument: 'FOLDER',
    title: 'Choosing a place',
    method:
      'Each task of [the trace](#the-example-control-plane) goes to the machine with the most free CPUs that also has the memory. metad has tables and 256 ' +
      'outstanding commands with `choose`. PostgreSQL has a synchronous standby, one prepared statement with `SKIP LOCKED`, a covering index, and the best of ' +
      '4 to 32 connections. The results are medians of five rounds, in which the two take turns.\n\n' +
      'Then 64 callers search in vain among 15,000 machines, while another namespace writes one record at a time.',
    figures: [
      ['metad', 'Placements, metad', 'per second'],
      ['PostgreSQL', 'Placements, PostgreSQL', 'per second'],
      ['ratio', 'Ratio to PostgreSQL', ''],
      ['p99 beside the flood', "The other namespace's write, 99th percentile", 'ms'],
    ],
  },
  {
    what: 'declared-commands',
    group: 'writes',
    title: 'Declared commands',
    method:
      'metad has tables. A declared move has one `require`, and sets a cell and a time. ' +
      'It takes twelve turns of 2 s with a patch of the same fields, with 256 outstanding calls of the Node client.\n\n' +
      'Then 32 callers in one process raise one counter, for five rounds of 2 s. The `update` of the client reads ' +
      "the record and repeats after a conflict. etcd's callers use `@grpc/grpc-js`, and repeat a `Txn` that returns the " +
      'current value if its comparison fails. PostgreSQL has a synchronous standby. CPU time includes the callers.',
    figures: [
      ['declared moves', 'Declared moves', 'per second'],
      ['declared moves, of patches', 'Declared moves, relative to patches', ''],
      ['declared counter, of update', 'Declared increments, relative to `update`', ''],
    ],
    grid: {
      subjects: [
        ['declared', 'metad, a declared command'],
        ['update', "metad, the client's `update`"],
        ['etcd', 'etcd, compare-and-swap'],
        ['PostgreSQL', 'PostgreSQL, `UPDATE`'],
      ],
      figures: [
        ['increments', 'Increments per second'],
        ['CPU', 'CPU µs per increment'],
      ],
    },
  },
  {
    what: 'due-commands',
    group: 'writes',
    title: 'Due commands',
    method:
      "Three nodes with tables have one partition. The lateness runs from a record's time to the entry of its command. It is measured 50 times on " +
      'the idle cluster, and then continually while another namespace has a million commands that are due at once.',
    figures: [
      ['idle: median lateness', 'Lateness on an idle cluster, median', 'ms'],
      ['backlog: duration', 'Time for the million commands', 's'],
      ['backlog: greatest lateness', 'Greatest lateness meanwhile', 'ms'],
      ['backlog: longest pause', 'Longest pause of a node', 'ms'],
    ],
  },
  {
    what: 'aggregates',
    group: 'writes',
    title: 'A parent and its children',
    method:
      'metad has tables. With 256 outstanding calls of the Node client, puts of children that ' +
      'their parent `includes` take five turns of 5 s with puts of other children. Then a quiet namespace sends 500 puts ' +
      'a second, while another sends 2,000 steps a second in transactions of 1,000 or of 128 steps. Ratios are medians of the turns.',
    figures: [
      ['writes of included children', 'Puts of included children', 'per second'],
      [
        'writes of included children, of other children',
        'The same, relative to other children',
        '',
      ],
      ['p99 beside long transactions', 'p99 of the quiet namespace beside 1,000 steps', 'ms'],
      ['p99 beside long transactions, of short ones', 'The same, relative to 128 steps', ''],
    ],
  },
  {
    what: 'transactions',
    group: 'writes',
    title: 'Transactions',
    method:
      'Each transaction checks that two of 1,024 records exist and writes both. metad runs without ' +
      'tables. In its spread namespace, the two records are in different partitions. The results are ' +
      'medians of five rounds of 1 s, and each round also measures plain writes of the same records.\n\n' +
      '- **Latency:** one request is outstanding.\n' +
      '- **Distinct keys:** 256 requests are outstanding, and no two transactions share a key.\n' +
      '- **Hot key:** 16 transactions are outstanding, and all of them share one key.',
    figures: [
      ['gathered: ratio to etcd', 'Distinct keys, ratio of gathered to etcd', ''],
      ['spread: ratio to etcd', 'Distinct keys, ratio of spread to etcd', ''],
      ['gathered: ratio to etcd on a hot key', 'Hot key, ratio of gathered to etcd', ''],
      ['spread: ratio to etcd on a hot key', 'Hot key, ratio of spread to etcd', ''],
    ],
    grid: {
      subjects: [
        ['gathered', 'Gathered'],
        ['spread', 'Spread'],
        ['etcd', 'etcd'],
      ],
      figures: [
        ['latency', 'Latency, ms'],
        ['relative latency', 'In write latencies'],
        ['rate', 'Distinct keys, per second'],
        ['relative rate', 'Relative to writes'],
        ['rate on a hot key', 'Hot key, per second'],
      ],
    },
  },
  {
    what: 'example',
    group: 'writes',
    argument: 'FOLDER',
    title: 'The example control plane',
    method:
      'Two instances of the [example](../examples/control-plane/README.md) run on three nodes with tables. The folder holds ' +
      "`openb_nodes.csv` and `openb_pods.csv` of Alibaba's `cluster-trace-gpu-v2023` (Weng et al., " +
      '"Beware of Fragmentation", USENIX ATC 2023): 1,523 machines and 8,152 tasks, which are spread ' +
      'over 100 tenants. Without a folder, the trace is generated.\n\n' +
      'For the rates, all workloads exist before the scheduler starts. A placement is a ' +
      'command with `choose`, a row at the provider, a status, and a row in the ' +
      "application's read model. The PostgreSQL version has a synchronous standby and takes three " +
      'commits. It keeps no history of its rows, and has no election or watch. Each rate is one run.\n\n' +
      'A placement counts when both its status and its row in the read model are written. CPU time ' +
      'limits the rate: a placement is usually two log entries that change four records, and all ' +
      'three replicas apply them on the same two cores. The changes also go to the tables, the ' +
      'history and three watches. The processes are not warmed up.\n\n' +
      'A second run creates and deletes the workloads in the order of the trace, while an instance and ' +
      'a node are killed. It fails unless SQL then shows no overcommitted machine, and workloads, ' +
      'statuses and provisioned items match one to one.',
    figures: [
      ['metad', 'Placements, metad', 'per second'],
      ['PostgreSQL', 'Placements, PostgreSQL', 'per second'],
      ['ratio to PostgreSQL', 'Ratio to PostgreSQL', ''],
    ],
  },
  {
    what: 'placement-lists',
    group: 'reads',
    title: 'The tenants of a cell',
    method:
      "Each query reads 50 of 100,000 of the README's placements, which lie in 1,000 cells. The nodes answer from memory. " +
      'The `SELECT` is a prepared statement on the view, sent with `pg`. The figures are medians of five rounds, in which the three forms take turns.',
    grid: {
      subjects: [
        ['64 outstanding', '64 outstanding'],
        ['beside moves', 'The same beside 500 moves per second'],
        ['one outstanding', 'One outstanding'],
      ],
      figures: [
        ['select', '`SELECT` per second'],
        ['any', '`any` per second'],
        ['any, of select', 'Relative to the `SELECT`'],
        ['linearizable', '`linearizable` per second'],
        ['linearizable, of select', 'Relative to the `SELECT`'],
      ],
    },
    figures: [['a list after a move', 'A linearizable list after a move, median', 'ms']],
  },
  {
    what: 'lists',
    group: 'reads',
    title: 'Lists',
    method:
      'Each of 64 outstanding queries reads 50 of 100,000 rows through an index. ' +
      'The `SELECT` is a prepared statement on the same view, sent with `pg`. The three forms take turns.',
    figures: [
      ['a bare select', '`SELECT` sent directly to PostgreSQL', 'per second'],
      ['the client, any', 'Through metad, consistency `any`', 'per second'],
      ['the client, any, of a bare select', 'The same, relative to the `SELECT`', ''],
      ['the client, linearizable', 'Through metad, consistency `linearizable`', 'per second'],
      ['the client, linearizable, of a bare select', 'The same, relative to the `SELECT`', ''],
    ],
  },
  {
    what: 'selectors',
    group: 'reads',
    title: 'Selectors, ranges and sorting',
    method:
      'One query at a time reads 50 of 300,000 records through the client. Each figure is the ' +
      'median latency relative to an equality filter on an indexed field that matches as many records.',
    figures: [
      ['selector =, 25% match, of equality', 'Selector `=`, 25% of the records match', ''],
      ['selector notin, 25% match, of equality', 'Selector `notin`, 25% match', ''],
      ['selector =, 1% match, of equality', 'Selector `=`, 1% match', ''],
      ['selector =, 60 match, of equality', 'Selector `=`, 60 records match', ''],
      ['range, 25% match, of equality', 'Time range, 25% match', ''],
      ['sort, descending, of equality', 'Sorted by time, descending', ''],
    ],
  },
  {
    what: 'interfaces',
    group: 'reads',
    title: 'Interfaces',
    method:
      "Two clusters with tables hold 1,000 and 990,000 of the README's placements, with 100 in " +
      'each cell, so the larger has a million records. A list reads 50 tenants of a cell, a write moves a tenant, and a transaction moves two. Each interface ' +
      'has its own process with the default options, keeps 64 calls outstanding, and checks every reply. Requests over ' +
      'HTTP go to the three nodes in turn, without TLS or a token. The interfaces and clusters take turns in five rounds of 0.4 s. ' +
      "The first table gives each rate as a share of the Node client's rate with 1,000 records in the same round. " +
      'Such short rounds vary widely, so treat differences of less than a half as noise.',
    grid: {
      subjects: [
        ['client', 'Node client'],
        ['buses', "Nest's buses"],
        ['proxy', '`ClientProxy`'],
        ['fetch', 'HTTP with `fetch`'],
        ['http', 'HTTP with `node:http`'],
        ['go', 'Go'],
      ],
      figures: [
        ['lookup, small, share', 'Lookup, 1,000'],
        ['lookup, large, share', 'Lookup, million'],
        ['list, small, share', 'List, 1,000'],
        ['list, large, share', 'List, million'],
        ['write, small, share', 'Write, 1,000'],
        ['write, large, share', 'Write, million'],
        ['transaction, small, share', 'Transaction, 1,000'],
        ['transaction, large, share', 'Transaction, million'],
      ],
    },
    figures: [
      ['client: lookup, small', "The Node client's lookups with 1,000 records", 'per second'],
      ['client: list, small', 'Its lists', 'per second'],
      ['client: write, small', 'Its writes', 'per second'],
      ['client: transaction, small', 'Its transactions', 'per second'],
      [
        'fetch: lookup, small, CPU of the caller',
        "The caller's CPU time for a lookup with `fetch`",
        'µs',
      ],
      ['http: lookup, small, CPU of the caller', 'The same with `node:http`', 'µs'],
    ],
  },
  {
    what: 'coordination',
    group: 'writes',
    title: 'Locks and shards',
    method:
      "This compares metad's full client, `@metad/client`, with a minimal client of etcd, which costs less CPU time. " +
      'metad runs without tables. The minimal client calls the ' +
      "lock service on etcd's leader with one lease per client, so that an uncontended lock and " +
      'its release are one request each in both stores. Rates are medians of three rounds of ' +
      '1.5 s, after a warm-up of 10 s for metad and 1 s for etcd.\n\n' +
      '- **Uncontended:** one client locks and releases 64 names, with 64 requests outstanding.\n' +
      '- **Contended:** clients with separate connections lock and release one name in a loop. ' +
      'Only acquisitions that change the holder count. etcd serves its waiters in order, but ' +
      'catches up a new watch only every 100 ms, which limits each client to about ten locks per ' +
      'second.' +
      ' The fewest turns are those of any client in any round.\n' +
      '- **Lock handover:** the median of 60 times from the call to release until a client that ' +
      'has waited for at least 250 ms has the lock.\n' +
      '- **Shards:** four worker processes share 64 shards with `ttlMs: 2000`, and one of them ' +
      'ends. The result is the longest of three times from the request to close, or from ' +
      "SIGKILL, until all of that worker's shards are served again.",
    grid: {
      subjects: [
        ['metad', 'metad'],
        ['etcd', 'etcd'],
      ],
      figures: [
        ['uncontended locks', 'Uncontended, per second'],
        ['8 contenders, changes of holder', '8 contenders'],
        ['64 contenders, changes of holder', '64 contenders'],
        ['64 contenders, turns of the least successful', 'Fewest turns of 64'],
        ['lock handover', 'Handover, ms'],
      ],
    },
    figures: [
      'a worker closes',
      'the assigner closes',
      'a worker is killed',
      'the assigner is killed',
    ].map((event) => [`${event}: shards served again, worst`, `Shards, ${event}`, 'ms']),
  },
  {
    what: 'projection',
    group: 'reads',
    title: 'Lag of the SQL tables',
    method:
      'Commands arrive at half the peak rate. Each list reads 50 of the 300 rows that match its ' +
      'filter, in a table of 300,000 rows that the commands update uniformly. A linearizable list ' +
      'waits for the next batch of rows only if a matching record has just changed.',
    figures: [
      [/^lag at .*, p50/, 'Lag behind the log, p50', 'ms'],
      [/^lag at .*, p99/, 'Lag behind the log, p99', 'ms'],
      [/, any, p50/, 'Latency of a list, `any`, p50', 'ms'],
      [/, any, p99/, 'Latency of a list, `any`, p99', 'ms'],
      [/, linearizable, p50/, 'Latency of a list, `linearizable`, p50', 'ms'],
      [/, linearizable, p99/, 'Latency of a list, `linearizable`, p99', 'ms'],
    ],
  },
  {
    what: 'fleet',
    group: 'reads',
    title: 'A fleet of caches',
    method:
      'Readers with their own connections share one Node process, and receive a burst of 1,000 changes from 32 writers. ' +
      "The first table has the CPU time per delivered change, in µs. The servers' time includes the writes and the broker. " +
      'metad and etcd have three nodes. The cache with a file has 2,000 records and `maxStaleMs`.',
    grid: {
      subjects: [
        ['metad', 'metad'],
        ['etcd', 'etcd, minimal client'],
        ['jetstream', 'JetStream KV, one replica'],
        ['subject', 'One plain NATS subject'],
      ],
      figures: [
        ['servers of 200', 'Servers, 200 readers'],
        ['reader of 200', 'Reader, one of 200'],
        ['servers of 1000', 'Servers, 1,000 readers'],
        ['reader of 1000', 'Reader, one of 1,000'],
      ],
    },
    figures: [
      ['wait: median', '`waitForReaders` after a write, 200 named readers, median', 'ms'],
      ['file: 4000 moves', 'Until a cache serves, with a file that is 4,000 moves old', 'ms'],
      ['file: 40000 moves', 'The same with 40,000 moves', 'ms'],
    ],
  },
  {
    what: 'idle-bounded-caches',
    group: 'reads',
    title: 'Idle caches with a bound on staleness',
    method:
      'One process has 1,000 caches with `maxStaleMs: 2000`, and nothing is written. The caches share one connection, or each has its own.',
    figures: [
      ['1000 watches: nodes', 'One connection: three nodes', '% of a core'],
      ['1000 watches: broker', 'One connection: broker', '% of a core'],
      ['1000 watches: client', 'One connection: client', '% of a core'],
      ['1000 connections: nodes', '1,000 connections: three nodes', '% of a core'],
      ['1000 connections: broker', '1,000 connections: broker', '% of a core'],
      ['1000 connections: client', '1,000 connections: client', '% of a core'],
    ],
  },
  {
    what: 'whole-reads',
    group: 'reads',
    title: 'Whole reads',
    method:
      'Three nodes with shared tables run transactions over two partitions of a spread namespace, for 8 seconds per figure. ' +
      'The lag is the age of the oldest entry that the tables lack. The lists are linearizable, have ' +
      '50 rows, and are sent one at a time in a separate run.',
    figures: [],
    grid: {
      subjects: ['8 callers', '32 callers', '512 callers'].map((callers) => [callers, callers]),
      figures: [
        ['rate', 'Transactions per second'],
        ['median lag', 'Median lag, ms'],
        ['p99 lag', 'p99, ms'],
        ['median list', 'Median list, ms'],
        ['whole', '`is_whole`, %'],
      ],
    },
  },
  {
    what: 'rebuild',
    group: 'administration',
    title: 'Rebuilding and verifying tables',
    method:
      "The log has the README's kinds, with 300 cells, 30,000 placements and 60,000 moves. Three idle nodes " +
      'share the tables. A time runs from the start of `metactl projection` to its exit, and is the median ' +
      'of the rounds, whose number the saved result gives. A copy is `CREATE TABLE AS`, followed by the same indexes.',
    figures: [
      ['writing the log', 'Writing the log and the tables', 's'],
      ['rebuild --all', '`rebuild --all`', 's'],
      ['rebuild history', '`rebuild history`', 's'],
      ['rebuild placement', '`rebuild placement`', 's'],
      ['rebuild placement --source log', '`rebuild placement --source log`', 's'],
      ['rebuild --current', '`rebuild --current`', 's'],
      ['verify --all', '`verify --all`', 's'],
      ['verify --current', '`verify --current`', 's'],
      ['copy placement', "PostgreSQL's copy of `placement`", 's'],
      ['copy history', "PostgreSQL's copy of `history`", 's'],
    ],
  },
  {
    what: 'rebuild-release',
    group: 'administration',
    title: 'Rebuilds beside the previous release',
    method:
      'One node of each build has 300,000 placements and 600,000 moves, and they take turns with the default rebuilds. ' +
      'A client meanwhile sends a lookup and a move every 10 ms. Under saturation, the log begins with 10,000 placements and ' +
      '20,000 moves, and 256 moves are outstanding for at most a minute. The figures are medians of three pairs.\n\n' +
      'The node and PostgreSQL share a disk. The slowest writes wait for their fsync while the pages of the new table are written to that disk.',
    grid: {
      subjects: ['placement', 'history'].flatMap((table): NameAndLabel[] => [
        [`probed ${table}, this build`, `\`${table}\``],
        [`probed ${table}, release`, `\`${table}\`, previous release`],
      ]),
      figures: [
        ['time', 'Time, s'],
        ['longest lookup', 'Longest lookup, ms'],
        ["writes' p99", "The writes' p99, ms"],
      ],
    },
    figures: [
      ['probed placement: time, of the release', '`placement`, relative time', ''],
      ['probed history: time, of the release', '`history`, relative time', ''],
      [
        'saturated placement: time, of the release',
        '`placement` under saturation, relative time',
        '',
      ],
      ['saturated history: time, of the release', '`history` under saturation, relative time', ''],
    ],
  },
  {
    what: 'pauses',
    group: 'administration',
    title: 'Pauses of a node',
    method:
      'One gathered namespace has a million small records, on three nodes with tables. A pause is the largest value of ' +
      '`metad_event_loop_delay_max_seconds` on any node, which includes the time that a node waits for a core. ' +
      'The run fails if an operation on all three nodes causes an election.',
    figures: [],
    grid: {
      subjects: [
        ['snapshot', 'A snapshot'],
        ['catch-up', 'The catch-up of a follower that has missed all records'],
        ['comparison', '`check digest`'],
        ['cache', 'The load of a cache'],
        ['verification', '`projection verify`'],
        ['rebuild', '`projection rebuild`'],
        ['backup', '`backup create`'],
        ['erasure', '`erase` of a record'],
        ['trim', '`retention trim --before now`'],
        ['kind change', 'A change to the kind that rewrites every record'],
      ],
      figures: [
        ['time', 'Time, s'],
        ['longest pause', 'Longest pause, ms'],
      ],
    },
  },
  {
    what: 'read-model',
    group: 'administration',
    title: 'Read models',
    method:
      'The log has 30,000 events of 10,000 placements, on three idle nodes. The handlers read and write two rows for each event. ' +
      'A rebuild is timed from the call to its report, a subscription with tables over 1,000 events. ' +
      'The build of 300,000 rows has one node. A wait runs from the reply to a write, on the slower of two instances. The figures are medians.',
    figures: [
      ['read model', 'Rebuild of a read model', 'events/s'],
      ['subscription with tables', 'Subscription with the same tables', 'events/s'],
      ['subscription with tables and batches', 'The same with `batchSize: 1000`', 'events/s'],
      ['subscription without work', 'Subscription whose handler does nothing', 'events/s'],
      ['projection rebuild', '`metactl projection rebuild placement --source log`', 'events/s'],
      ['bare watch', 'Watch of that kind', 'events/s'],
      ['many rows', 'Build of 300,000 rows', 'events/s'],
      ['heap with many rows', 'Growth of its heap', 'MB'],
      [
        'small buffer',
        'Build with a `bufferBytesMax` of 640 kB, which the rows exceed',
        'events/s',
      ],
      ['heap with small buffer', 'Growth of its heap', 'MB'],
      ['waitFor after a change', '`waitFor` after a change', 'ms'],
      ['waitFor after no change', '`waitFor` after a write that changed nothing', 'ms'],
    ],
  },
  {
    what: 'backup',
    group: 'administration',
    title: 'Backup and restore',
    method:
      'The cluster holds 1,000,000 records and has 256 commands outstanding, without tables. The normal throughput is measured before and after the backup, so the ratio includes any change in the speed of the machine.',
    figures: [
      ['backup made', 'Time to create the backup', 's'],
      ['the second in the first', 'Throughput during the backup, relative to normal', ''],
      ['restored to ready', 'Time from the start of a restore until ready', 's'],
    ],
  },
  {
    what: 'tenants',
    group: 'faults',
    title: 'Isolation between namespaces',
    method:
      'One namespace sends a moderate load while another keeps 4,096 commands outstanding. The ' +
      "result is the first one's throughput relative to running alone, as the median of five " +
      'turns. The quota limits the second one to 300 commands per second on each node.',
    figures: [
      ['1,000 a second beside a flood: kept', '1,000 commands per second, no quota', ''],
      ['1,000 a second beside a bounded flood: kept', '1,000 commands per second, with quota', ''],
      ['16 outstanding beside a flood: kept', '16 outstanding, no quota', ''],
      ['16 outstanding beside a bounded flood: kept', '16 outstanding, with quota', ''],
      [
        '16 outstanding beside a flood: both, of the flood alone',
        '16 outstanding, no quota: both together, relative to the flood alone',
        '',
      ],
    ],
  },
  {
    what: 'customers',
    group: 'sizing',
    title: 'A namespace for each customer',
    method:
      'A service creates 50,000 records in one spread namespace and in 10,000 gathered ones, in ten ' +
      'alternating turns with 256 commands outstanding. Its requests go through any of three nodes, ' +
      'which have no tables. The first table shows the CPU time per creation, and the ratios compare ' +
      'the sum of nodes and broker. The service then sends one command to each customer at once, ' +
      'with a timeout of 60 s. The idle back end has a reconciler and a read model over `_all`, and is observed for 30 s.',
    grid: {
      subjects: [
        ['spread, one inbox', 'Spread, with the login for all namespaces'],
        ['gathered, one inbox', 'Gathered, with that login'],
        ['spread, an inbox for each namespace', 'Spread, without it'],
        ['gathered, an inbox for each namespace', 'Gathered, without it'],
      ],
      figures: [
        ['nodes', 'Nodes, µs'],
        ['broker', 'Broker, µs'],
        ['client', 'Client, µs'],
      ],
    },
    figures: [
      ['one inbox: ratio', 'Gathered relative to spread, with the login', ''],
      ['an inbox for each namespace: ratio', 'Gathered relative to spread, without it', ''],
      ['one inbox: answered', 'Answers to 10,000 calls at once, with the login', ''],
      ['one inbox: attempts without a reply', 'Attempts that timed out and were repeated', ''],
      ['one inbox: burst', 'Time for these calls', 's'],
      ['an inbox for each namespace: answered', 'Answers to 10,000 calls at once, without it', ''],
      [
        'an inbox for each namespace: attempts without a reply',
        'Attempts that timed out and were repeated',
        '',
      ],
      ['an inbox for each namespace: burst', 'Time for these calls', 's'],
      ['idle with one customer', 'Idle back end with one customer', 'log entries/s'],
      ['idle with all customers', 'Idle back end with 10,000 customers', 'log entries/s'],
    ],
  },
  {
    what: 'isolation',
    group: 'sizing',
    title: 'A quiet customer beside the others',
    method:
      'One instance runs an isolated read model over `_all`, whose handler takes 2 ms for each event. The three nodes ' +
      'have no tables. A quiet customer writes one record at a time, and each wait lasts from the ' +
      'reply until `waitFor` returns. The flood is 15,000 commands of a customer in another partition, with 256 outstanding. ' +
      'The handler throws for the 20 parked customers, each of which writes five times a second.',
    grid: {
      subjects: [
        ['alone', 'Alone'],
        ['beside a flood', 'Beside a flood'],
        ['beside parked customers', 'Beside 20 parked customers'],
      ],
      figures: [
        ['median', 'Median wait, ms'],
        ['longest', 'Longest wait, ms'],
      ],
    },
    figures: [['the flood itself', 'Time until the flood has its rows', 's']],
  },
];
