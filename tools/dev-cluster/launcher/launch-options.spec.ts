import { describe, expect, it } from '@jest/globals';
import { UsageError, parseLaunchOptions } from './launch-options.js';

describe('launch options', () => {
  it('have defaults for everything', () => {
    expect(parseLaunchOptions(['--data', '/d'], {})).toEqual({
      nodes: 3,
      partitions: 8,
      gatheredNamespaces: null,
      changesLayout: false,
      hasNodesFlag: false,
      hasPartitionsFlag: false,
      replicas: 'all',
      dataDir: '/d',
      program: null,
      httpPort: 8080,
      natsPort: 4222,
      broker: 'auto',
      database: 'auto',
      restart: true,
      resets: false,
      isConfirmed: false,
      applyPaths: [],
      envFile: null,
      verbose: false,
    });
  });

  it('prefer flags to the environment, and the environment to defaults', () => {
    const env = { METAD_PARTITIONS: '30', METAD_HTTP_PORT: '0' };
    expect(parseLaunchOptions([], env)).toMatchObject({ partitions: 30, httpPort: 0 });
    expect(parseLaunchOptions(['--partitions', '4'], env)).toMatchObject({ partitions: 4 });
    const placed = { METAD_REPLICAS: '3' };
    expect(parseLaunchOptions([], placed)).toMatchObject({ replicas: '3' });
    expect(parseLaunchOptions(['--replicas', '5'], placed)).toMatchObject({ replicas: '5' });
  });

  it('limit the number of nodes, and treat empty variables as unset', () => {
    expect(parseLaunchOptions(['--nodes', '15'], {})).toMatchObject({ nodes: 15 });
    const empty = { METAD_PARTITIONS: '', METAD_HTTP_PORT: '' };
    expect(parseLaunchOptions([], empty)).toMatchObject({ partitions: 8, httpPort: 8080 });
  });

  it.each([
    ['--nodes', '0'],
    ['--nodes', '16'],
    ['--nodes', '1e3'],
    ['--replicas', '4'],
    ['--broker', 'kafka'],
    ['--database', ''],
    ['--gather', '--spread'],
    ['--yes'],
    ['--apply', ''],
    ['--write-env', ''],
    ['--nope'],
    ['stray'],
  ])('reject %s %s', (...args) => {
    expect(() => parseLaunchOptions(args, {})).toThrow(UsageError);
  });

  it('recognize a request for help', () => {
    expect(parseLaunchOptions(['--help'], {})).toBeNull();
  });
});
