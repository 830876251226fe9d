import { describe, expect, it } from '@jest/globals';
import { ConfigurationError, environmentSchema, readConfiguration } from './configuration.js';

const faultsOf = (environment: NodeJS.ProcessEnv): string[] => {
  try {
    readConfiguration(environment);
  } catch (error) {
    if (error instanceof ConfigurationError) return error.faults.map((fault) => fault.variable);
    throw error;
  }
  return [];
};
const reasonsOf = (environment: NodeJS.ProcessEnv): string[] => {
  try {
    readConfiguration(environment);
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error;
    return error.faults.map(({ variable, reason }) => `${variable} ${reason}`);
  }
  return [];
};
const least = { METAD_NODE: 'n1', NATS_URL: 'nats://127.0.0.1:4222' };

describe('the configuration', () => {
  it('limits the delay of a stop', () => {
    const withDelay = (METAD_STOP_DELAY: string) => ({ ...least, METAD_STOP_DELAY });
    const delayOf = (text: string) => readConfiguration(withDelay(text)).stopDelayMs;
    expect(['', '0', '0s', '500ms', '30s'].map(delayOf)).toEqual([0, 0, 0, 500, 30_000]);
    for (const text of ['5', '31s', '-1s', 'on']) {
      expect(reasonsOf(withDelay(text))).toEqual([
        'METAD_STOP_DELAY must be a duration of at most 30s, such as 5s',
      ]);
    }
  });

  it('needs a node name and a broker, and has a default for everything else', () => {
    const configuration = readConfiguration(least);
    expect(configuration).toMatchObject({
      cluster: 'metad',
      members: ['n1'],
      dataDir: './data/n1',
      partitions: 8,
      database: null,
      http: { host: '127.0.0.1', port: 8080 },
      subjectPrefix: 'metad.v1',
      archive: 'keep',
      segmentBytes: 67_108_864,
      snapshotEntries: 10_000,
      replayEntries: 50_000,
    });
  });

  it('reports all errors at once', () => {
    expect(
      faultsOf({ METAD_NODE: 'a.b', METAD_PARTITIONS: 'many', METAD_ARCHIVE: 'soon' }).sort(),
    ).toEqual(['METAD_ARCHIVE', 'METAD_NODE', 'METAD_PARTITIONS', 'NATS_URL']);
  });

  it('rejects a member list that names a node twice, but allows a joining node to be absent', () => {
    expect(faultsOf({ ...least, METAD_MEMBERS: 'n2,n2' })).toEqual(['METAD_MEMBERS']);
    expect(faultsOf({ ...least, METAD_MEMBERS: 'n2,n3' })).toEqual([]);
  });

  it('accepts a replication factor of 3 or 5, and only with shared tables', () => {
    expect(readConfiguration(least).replicas).toBe('all');
    expect(readConfiguration({ ...least, METAD_REPLICAS: '5' }).replicas).toBe(5);
    expect(reasonsOf({ ...least, METAD_REPLICAS: '4' })).toEqual([
      'METAD_REPLICAS must be all, 3 or 5',
    ]);
    const own = { ...least, METAD_TABLES: 'own', METAD_REPLICAS: '3' };
    expect(faultsOf(own)).toEqual(['METAD_REPLICAS']);
  });

  it('rejects an election timeout that a single late heartbeat would reach', () => {
    expect(faultsOf({ ...least, METAD_ELECTION_MS: '200' })).toEqual(['METAD_ELECTION_MS']);
  });

  it.each(['metad', 'metad.v1', 'metad.v1.p', '$SYS', 'a..b', '*'])(
    'rejects an inbox prefix that overlaps the subject prefix or is malformed: %s',
    (prefix) => {
      expect(faultsOf({ ...least, METAD_INBOX_PREFIX: prefix })).toEqual(['METAD_INBOX_PREFIX']);
    },
  );

  it('accepts custom limits', () => {
    const { limits, nats } = readConfiguration({
      ...least,
      METAD_REQUEST_BYTES_MAX: '2048',
      METAD_INBOX_PREFIX: 'acme.inbox',
      METAD_PARTITION_IN_FLIGHT_MAX: '8',
      METAD_NODE_IN_FLIGHT_MAX: '16',
    });
    expect(nats.inboxPrefix).toBe('acme.inbox');
    expect(limits).toEqual({
      requestBytesMax: 2_048,
      inFlightPerPartitionMax: 8,
      inFlightPerNodeMax: 16,
    });
  });

  it('runs without SQL when the database URL is empty', () => {
    expect(readConfiguration({ ...least, DATABASE_URL: '' }).database).toBeNull();
  });

  it('treats every empty variable as unset', () => {
    const empty = Object.fromEntries(
      Object.keys(environmentSchema.shape).map((name) => [name, '']),
    );
    expect(readConfiguration({ ...empty, ...least })).toEqual(readConfiguration(least));
    expect(readConfiguration({ ...least, METAD_HTTP_PORT: ' ' }).http.port).toBe(8080);
    expect(reasonsOf({ ...empty, METAD_NODE: 'n1' })).toEqual(['NATS_URL is required']);
  });

  it.each(['::::', 'nats://', 'http://127.0.0.1:4222', 'nats://a b', 'nats://a:99999', 'a,,b'])(
    'rejects the invalid broker URL %p and names the variable',
    (url) => {
      expect(reasonsOf({ ...least, NATS_URL: url })).toEqual([
        'NATS_URL must be a comma-separated list of NATS URLs, such as nats://127.0.0.1:4222',
      ]);
    },
  );

  it.each([
    ['nats://a:4222, nats://b', ['nats://a:4222', 'nats://b']],
    ['127.0.0.1:4222', ['127.0.0.1:4222']],
    ['tls://ops:se:same@localhost:4222', ['tls://ops:se:same@localhost:4222']],
    ['nats://[::1]:4222,::1', ['nats://[::1]:4222', '::1']],
  ])('accepts %p as broker URLs', (url, servers) => {
    expect(readConfiguration({ ...least, NATS_URL: url }).nats.servers).toEqual(servers);
  });

  it('lists the allowed archive settings in its error', () => {
    expect(reasonsOf({ ...least, METAD_ARCHIVE: '12x' })).toEqual([
      'METAD_ARCHIVE must be keep, off or a duration such as 30d',
    ]);
  });

  it('accepts values for which the reference sets no bounds', () => {
    const given = { METAD_SNAPSHOT_ENTRIES: '1', METAD_NODE_SECRET: 's3cret' };
    const { snapshotEntries, nodeSecrets } = readConfiguration({ ...least, ...given });
    expect([snapshotEntries, nodeSecrets]).toEqual([1, ['s3cret']]);
  });

  it.each(['trace', 'info', 'fatal', 'silent'])('accepts the log level %s', (level) => {
    expect(readConfiguration({ ...least, METAD_LOG_LEVEL: level }).logLevel).toBe(level);
  });

  it('derives a schema name that needs no quoting in SQL', () => {
    const url = 'postgres://localhost/metad';
    const given = { ...least, METAD_NODE: 'Rack-7', DATABASE_URL: url };
    expect(readConfiguration(given).database).toEqual({ url, schema: 'metad' });
    const { database } = readConfiguration({ ...given, METAD_TABLES: 'own' });
    expect(database).toEqual({ url, schema: 'metad_rack_7' });
  });

  it('refuses the flat form with the upgrade step, and accepts the nested one', () => {
    expect(reasonsOf({ ...least, METAD_FORM: 'flat' })).toEqual([
      expect.stringMatching(/^METAD_FORM .*remove METAD_FORM.* METAD_TABLES=own /),
    ]);
    expect(readConfiguration({ ...least, METAD_FORM: 'nested' })).toEqual(readConfiguration(least));
  });

  it('reads an archive retention as milliseconds', () => {
    expect(readConfiguration({ ...least, METAD_ARCHIVE: '30d' }).archive).toBe(30 * 86_400_000);
  });
});
