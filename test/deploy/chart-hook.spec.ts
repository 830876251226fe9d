import { createServer } from 'node:http';
import { describe, expect, it } from '@jest/globals';
import { protectClaims } from '../../deploy/helm/metad/files/hook/claim-protection.mjs';
import { KubernetesApi, labelsOf } from '../../deploy/helm/metad/files/hook/kubernetes-api.mjs';
import { restoreOnce } from '../../deploy/helm/metad/files/hook/restore.mjs';
import { guardUpgrade } from '../../deploy/helm/metad/files/hook/upgrade-guard.mjs';

// The rules of the chart's hook. kubernetes.machine.spec.ts runs it against a real API server.

const named = (name, rest = {}) => ({ metadata: { name }, ...rest });
const withCondition = (type) => ({ conditions: [{ type, status: 'True' }] });

const copyOf = (value) => JSON.parse(JSON.stringify(value));
const timeOf = (minute) => new Date(minute * 60_000).toISOString();

/** An API server with a job controller. A minute passes with each object that is created. */
class MemoryApi {
  readonly changes: string[] = [];
  minute = 0;
  hasOutageLimit = true;
  /** The condition that a job gets when the hook waits for it. */
  jobResult = 'Complete';
  jobPhase = 'Running';

  constructor(readonly objects: Record<string, any[]>) {}

  find = (resource, name) =>
    this.objects[resource]?.find(({ metadata }) => metadata.name === name) ?? null;
  get = async (resource, name) => copyOf(this.find(resource, name));
  list = async (resource, labels = {}) =>
    'job' in labels
      ? [named('metad-restore-abc', { status: { phase: this.jobPhase } })]
      : copyOf(this.objects[resource] ?? []);
  refresh = KubernetesApi.prototype.refresh;
  waitUntilGone = KubernetesApi.prototype.waitUntilGone;
  readLog = async () => 'the log of the job\n';
  removeOutageLimit = () => (this.hasOutageLimit = false);

  pause = async () => {
    for (const job of this.objects.jobs ?? []) job.status ??= withCondition(this.jobResult);
    for (const [resource, objects] of Object.entries(this.objects))
      this.objects[resource] = objects.filter(({ metadata }) => !metadata.deletionTimestamp);
  };

  async create(resource, object) {
    if (this.find(resource, object.metadata.name)) return null;
    this.changes.push(`create ${object.metadata.name}`);
    this.minute += 1;
    const created = copyOf(object);
    Object.assign(created.metadata, { uid: this.minute, creationTimestamp: timeOf(this.minute) });
    if (resource === 'jobs') created.spec.selector = { matchLabels: { job: this.minute } };
    (this.objects[resource] ??= []).push(created);
    return copyOf(created);
  }

  async annotate(resource, name, annotations) {
    this.changes.push(`annotate ${name}`);
    const { metadata } = this.find(resource, name);
    metadata.annotations = { ...metadata.annotations, ...annotations };
  }

  async delete(resource, { metadata: { name } }) {
    this.changes.push(`delete ${name}`);
    this.objects[resource] = [];
  }
}

const failing = (message) => () => Promise.reject(new Error(message));

/** Returns the printed lines and the error's message. */
async function outputOf(step, api, plan): Promise<string> {
  const lines = [];
  await step(api, 'metad', plan, (line) => lines.push(line)).catch((error) =>
    lines.push(`error: ${error.message}`),
  );
  return lines.join('\n');
}

describe('the upgrade guard', () => {
  const annotationsOf = (checksum) => ({ 'checksum/metad-pod': checksum });

  /** Each word is a pod: its checksum, and `-` if it is not ready or `!` if it is stopping. `none` is no pod. */
  function clusterOf(pods: string) {
    const words = pods.split(' ');
    return new MemoryApi({
      statefulsets: [named('metad', { spec: { replicas: words.length } })],
      controllerrevisions: [
        { data: { spec: { template: { metadata: {} } } } },
        { data: { spec: { template: { metadata: { annotations: annotationsOf('earlier') } } } } },
      ],
      pods: words.flatMap((word, ordinal) => {
        if (word === 'none') return [];
        const metadata = {
          name: `metad-${ordinal}`,
          annotations: word === '0.8' ? undefined : annotationsOf(word.replace(/[-!]/, '')),
          deletionTimestamp: word.endsWith('!') ? 'now' : undefined,
        };
        return { metadata, status: word.endsWith('-') ? {} : withCondition('Ready') };
      }),
    });
  }

  const guard = (api, plan = {}) =>
    outputOf(guardUpgrade, api, { checksum: 'new', replicas: 5, isUpgrade: true, ...plan });
  const PASSED = 'no pod restarts while another is down';

  it.each([
    ['old- old old', 'metad-2 while metad-0 is down'],
    ['old none old', 'metad-2 while metad-1 is down'],
    ['old! old old', 'metad-2 while metad-0 is down'],
    ['none 0.8 0.8', 'metad-2 while metad-0 is down'],
    ['old- old new', 'metad-1 while metad-0 is down'],
    ['old- old- old old old-', 'metad-3 while metad-0, metad-1 are down'],
  ])('stops an upgrade of %s', async (pods, danger) => {
    expect(await guard(clusterOf(pods))).toMatch(new RegExp(`^error: .* ${danger}.*--no-hooks`));
  });

  it.each([
    ['all pods are ready', 'old old old'],
    ['no pod changes', 'new- new new'],
    ['the rollout first waits for the pod that is down', 'old old bad-'],
    ['it ends a rollout of rules', 'old- new new'],
    ['no pod is ready', 'old- old- old-'],
  ])('passes if %s', async (_, pods) => {
    expect(await guard(clusterOf(pods))).toBe(PASSED);
  });

  it('ignores the pods that the upgrade removes', async () => {
    expect(await guard(clusterOf('old old old old- old'), { replicas: 3 })).toBe(PASSED);
  });

  it('passes an installation and a rollback under Argo CD, but no other change', async () => {
    const [cluster, argo] = [clusterOf('old- old old'), { isUpgrade: false }];
    expect(await guard(new MemoryApi({}), argo)).toBe(PASSED);
    expect(await guard(cluster, { ...argo, checksum: 'earlier' })).toBe(PASSED);
    expect(await guard(cluster, argo)).toMatch(/^error/);
    expect(await guard(cluster, { checksum: 'earlier' })).toMatch(/^error/);
  });

  it('stops only a certain upgrade if it cannot examine the pods', async () => {
    const api = { get: failing('no route') };
    expect(await guard(api)).toMatch(/^error: .* cannot examine the pods: no route/);
    expect(await guard(api, { isUpgrade: false })).toMatch(/^warning: .*no route$/);
  });
});

describe('the restore', () => {
  const record = { from: '/backup/prod', flags: '--at then', storage: 'data-2' };

  function planOf({ storage = 'data-2', at = 'then', region = 'eu', image = 'metad:1' } = {}) {
    const volumes = [
      { name: 'data', persistentVolumeClaim: { claimName: `${storage}-metad-0` } },
      { name: 'backup', persistentVolumeClaim: { claimName: 'metad-backup' } },
    ];
    const env = [
      { name: 'EMPTY', value: '' },
      { name: 'AWS_REGION', value: region },
    ];
    const containers = [{ name: 'restore', image, args: [record.from, '--at', at], env }];
    return {
      record: { ...record, storage, flags: `--at ${at}` },
      backupPlace: '/backup/prod-2',
      claim: { metadata: { name: `${storage}-metad-0`, annotations: { keep: 'yes' } } },
      otherClaims: [`${storage}-metad-1`],
      job: named('metad-restore', { spec: { template: { spec: { containers, volumes } } } }),
    };
  }

  const plan = planOf();
  const claims = (...names) => ['metad-backup', 'data-metad-0', ...names].map((one) => named(one));
  const recorded = (data) => [named('metad-restore', { data: { ...record, ...data } })];
  const clusterWith = (objects = {}) =>
    new MemoryApi({ persistentvolumeclaims: claims(), ...objects });
  const restore = (api, values = {}) => outputOf(restoreOnce, api, planOf(values));
  const FINISH = ['annotate data-2-metad-0', 'delete metad-restore', 'create data-2-metad-1'];
  const REPLACE = ['delete metad-restore', 'create metad-restore'];

  /** Returns a cluster as the hook of release 0.9 leaves it when it is interrupted. `state` is a condition or a phase. */
  async function clusterWithJob(state: string) {
    const api = clusterWith();
    const annotations = { 'metad/created-for-restore': 'true' };
    await api.create('persistentvolumeclaims', {
      metadata: { ...plan.claim.metadata, annotations },
    });
    await api.create('jobs', plan.job);
    const [job] = api.objects.jobs;
    delete job.spec.template.spec.containers[0].env[0].value;
    if (['Complete', 'Failed'].includes(state)) job.status = withCondition(state);
    else api.jobPhase = state;
    api.changes.length = 0;
    return api;
  }

  async function restoredCluster() {
    const api = clusterWith();
    await restore(api);
    api.changes.length = 0;
    return api;
  }

  it('prints the log of its job, marks the claim, and only then deletes the job', async () => {
    const api = clusterWith({
      configmaps: recorded({ storage: 'data' }),
      persistentvolumeclaims: claims('data-2-metad-west-0'),
    });
    expect(await restore(api)).toMatch(/the log of the job$/);
    expect(api.changes).toEqual(['create data-2-metad-0', 'create metad-restore', ...FINISH]);
    expect(api.hasOutageLimit).toBe(false);
    for (const { metadata } of api.objects.persistentvolumeclaims.slice(-2))
      expect(metadata.annotations).toMatchObject(plan.claim.metadata.annotations);
  });

  it('keeps a failed job, and uses its claim for the next attempt', async () => {
    const api = clusterWith();
    api.jobResult = 'Failed';
    expect(await restore(api)).toMatch(/the log of the job\nerror: .* has failed/);
    expect(api.changes.splice(0)).toEqual(['create data-2-metad-0', 'create metad-restore']);
    api.jobResult = 'Complete';
    expect(await restore(api)).not.toContain('error');
    expect(api.changes).toEqual([...REPLACE, ...FINISH]);
  });

  it.each([
    ['Complete', /cannot be read: no route$/],
    ['Failed', /cannot be read: no route\nerror: .* has failed/],
  ])('reports a job that is %s, although its log cannot be read', async (jobResult, output) => {
    const api = Object.assign(clusterWith(), { jobResult, readLog: failing('no route') });
    expect(await restore(api)).toMatch(output);
  });

  it.each(['annotate', 'delete'])('succeeds if it cannot %s afterwards', async (request) => {
    const api = Object.assign(clusterWith(), { [request]: failing('forbidden') });
    expect(await restore(api)).toMatch(/\nwarning: forbidden; the backup is restored[^\n]*$/);
    delete api[request];
    api.changes.length = 0;
    expect(await restore(api)).not.toMatch(/error|warning/);
    expect(api.changes).toEqual(FINISH);
  });

  it.each(['Running', 'Succeeded', 'Complete'])('takes over a job that is %s', async (state) => {
    const api = await clusterWithJob(state);
    expect(await restore(api, { image: 'metad:2' })).toMatch(
      /^taking over .*\nthe log of the job$/,
    );
    expect(api.changes).toEqual(FINISH);
  });

  it.each([
    ['Pending', {}],
    ['Failed', {}],
    ['Running', { at: 'later' }],
    ['Running', { region: 'us' }],
    ['Running', { storage: 'data-3' }],
    ['Complete', { storage: 'data-3' }],
  ])('replaces a job that is %s for the values %j', async (state, values) => {
    const api = await clusterWithJob(state);
    expect(await restore(api, values)).toMatch(
      /^replacing .*\n.* is restoring .*\nthe log of the job$/,
    );
    expect(api.changes.filter((one) => one.endsWith('-restore')).slice(0, 2)).toEqual(REPLACE);
  });

  it('starts again if the claim of a successful job is being deleted', async () => {
    const api = await clusterWithJob('Complete');
    api.find('persistentvolumeclaims', 'data-2-metad-0').metadata.deletionTimestamp = 'now';
    expect(await restore(api)).not.toContain('error');
    expect(api.changes.slice(0, 3)).toEqual([REPLACE[0], 'create data-2-metad-0', REPLACE[1]]);
  });

  it('does not take the success of a job that has replaced its own', async () => {
    const api = clusterWith();
    api.pause = async () => {
      api.objects.jobs = [named('metad-restore', { status: withCondition('Complete') })];
    };
    expect(await restore(api)).toMatch(/error: the job metad-restore has been deleted/);
  });

  it.each([
    [{}, /the log of the job$/],
    [{ at: 'later' }, /^error: another restore has created the job/],
  ])('examines a job that exists when it creates its own: %j', async (values, output) => {
    const api = clusterWith();
    const create = api.create.bind(api);
    api.create = async (resource, object) => {
      if (resource === 'jobs') await create(resource, planOf(values).job);
      return create(resource, object);
    };
    expect(await restore(api)).toMatch(output);
  });

  it('needs no second job if Helm has failed after the hook', async () => {
    const api = await restoredCluster();
    expect(await restore(api)).toMatch(/^\S+ has been restored onto data-2-metad-0 [^\n]*$/);
    expect(api.changes).toEqual(['annotate data-2-metad-0']);
  });

  describe.each([
    ['a successful job', () => clusterWithJob('Complete')],
    ['a restored claim', restoredCluster],
  ])('with %s', (_, open) => {
    const budgetWith = (...managedFields) => [{ metadata: { name: 'metad', managedFields } }];

    it.each([{ at: 'later' }, { region: 'us' }])('changes nothing for %j', async (values) => {
      const api = await open();
      expect(await restore(api, values)).toMatch(
        /^error: the claim data-2-metad-0 holds a restore/,
      );
      expect(api.changes).toEqual([]);
    });

    it('changes nothing if nodes have run since the job began', async () => {
      const api = await open();
      const [before, after] = [timeOf(1), timeOf(9)];
      api.objects.poddisruptionbudgets = budgetWith({ subresource: 'status', time: after });
      expect(await restore(api)).toMatch(/^error: .* nodes have run since/);
      expect(api.changes).toEqual([]);
      api.objects.poddisruptionbudgets = budgetWith(
        { subresource: 'status', time: before },
        { time: after },
      );
      expect(await restore(api)).not.toContain('error');
    });
  });

  it('is not repeated, even if the nodes and their claims are gone', async () => {
    const api = clusterWith({ configmaps: recorded({}) });
    expect([await restore(api), api.changes]).toEqual([
      expect.stringMatching(/^\/backup\/prod has been restored before/),
      [],
    ]);
  });

  const env = [{ name: 'METAD_BACKUP', value: plan.backupPlace }];
  const jobTemplate = { spec: { template: { spec: { containers: [{ env }] } } } };
  it.each([
    [{ statefulsets: [named('metad')] }, 'kubectl delete statefulset metad'],
    [{ pods: [named('metad-1')] }, 'these pods still exist: metad-1'],
    [{ persistentvolumeclaims: claims('data-2-metad-0') }, 'these exist: data-2-metad-0;'],
    [{ persistentvolumeclaims: claims('data-2-metad-11') }, 'these exist: data-2-metad-11;'],
    [{ persistentvolumeclaims: [] }, 'the claim metad-backup does not exist'],
    [{ cronjobs: [named('metad-backup', { spec: { jobTemplate } })] }, 'give backup.place a new'],
    [{ configmaps: recorded({ from: '/backup/first' }) }, 'still has "--at then"'],
  ])('changes nothing in a cluster with %j', async (objects, message) => {
    const api = clusterWith(objects);
    const output = await restore(api);
    expect([output, api.changes]).toEqual([expect.stringMatching(/^error: /), []]);
    expect(output).toContain(message);
  });
});

describe('the protection from pruning', () => {
  const annotations = { options: 'Prune=false,Delete=false' };
  const protect = (api, isRequired = true) =>
    outputOf(protectClaims, api, { annotations, isRequired });

  it('adds the options that a claim lacks', async () => {
    const own = [undefined, 'Replace=true, Prune=confirm', 'Delete=false,Prune=false'];
    const claims = own.map((options, at) => ({
      metadata: { name: `data-metad-${at}`, annotations: options && { options } },
    }));
    const api = new MemoryApi({ persistentvolumeclaims: claims });
    expect(await protect(api)).toBe('');
    expect(claims.map(({ metadata }) => metadata.annotations.options)).toEqual([
      'Prune=false,Delete=false',
      'Replace=true, Prune=confirm,Delete=false',
      'Delete=false,Prune=false',
    ]);
    expect(api.changes).toEqual(['annotate data-metad-0', 'annotate data-metad-1']);
  });

  it('stops only a restore if it fails', async () => {
    const api = { list: failing('no route') };
    expect(await protect(api)).toMatch(/^error: the claims cannot be protected .*no route$/);
    expect(await protect(api, false)).toMatch(/^warning: .*no route$/);
  });
});

describe("the hook's client", () => {
  /** Returns a client that gets these statuses, and then the last one forever. Each pause takes a second. */
  function clientOf(...statuses: number[]) {
    const client = { lines: [], attempts: 0 };
    const api = new KubernetesApi('', 'ours', null, (line) => client.lines.push(line));
    let now = 0;
    api.now = () => now;
    api.pause = async () => void (now += 1_000);
    api.sendOnce = async () => ({
      status: statuses[client.attempts++] ?? statuses.at(-1),
      text: '{}',
    });
    return Object.assign(client, { api });
  }

  it.each([0, 429, 500, 503])(
    'shares two minutes of status %i among its requests',
    async (status) => {
      const client = clientOf(status);
      await expect(client.api.get('jobs', 'one')).rejects.toThrow('jobs/one failed');
      await expect(client.api.get('jobs', 'two')).rejects.toThrow('jobs/two failed');
      expect(client).toMatchObject({
        attempts: 122,
        lines: [expect.stringMatching(/trying again$/)],
      });
    },
  );

  it('gives each outage the whole limit', async () => {
    const outage = Array.from({ length: 100 }, () => 0);
    const { api } = clientOf(...outage, 200, ...outage, 200);
    expect([await api.get('jobs', 'one'), await api.get('jobs', 'two')]).toEqual([{}, {}]);
  });

  it('waits without a limit for an API server that starts again, but not for a log', async () => {
    const { api } = clientOf(...Array.from({ length: 3_600 }, () => 0), 503, 401, 403, 200, 500);
    api.removeOutageLimit();
    expect(await api.get('jobs', 'one')).toEqual({});
    await expect(api.readLog('pod', 'restore')).rejects.toThrow('pods/pod/log');
  });

  it.each([
    [401, 30],
    [403, 30],
    [422, 1],
  ])('gives up on status %i after %i attempts', async (status, attempts) => {
    const client = clientOf(status);
    client.api.removeOutageLimit();
    await expect(client.api.create('jobs', {})).rejects.toThrow('jobs failed');
    expect(client.attempts).toBe(attempts);
  });

  it('repeats a failed request with the current token, and then names the cause', async () => {
    const [statuses, requests] = [[503, 200, 404], []];
    const server = createServer(({ url, headers }, response) => {
      requests.push(`${url} ${headers.authorization}`);
      response.statusCode = statuses.shift() ?? 403;
      response.end(response.statusCode === 200 ? '{"items":[]}' : 'it is forbidden');
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    try {
      const url = `http://127.0.0.1:${(server.address() as any).port}`;
      const api = new KubernetesApi(
        url,
        'ours',
        () => requests.length,
        () => {},
      );
      api.pause = async () => {};
      expect(await api.list('pods', labelsOf('east'))).toEqual([]);
      expect(requests[1]).toMatch(/^\/api\/v1\/namespaces\/ours\/pods\?.*east Bearer 1$/);
      expect(await api.get('jobs', 'none')).toBeNull();
      await expect(api.get('jobs', 'one')).rejects.toThrow('jobs/one failed: it is forbidden');
    } finally {
      server.close();
      server.closeAllConnections();
    }
  });
});
