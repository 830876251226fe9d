import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import { missingKubernetes } from '../../fixtures/kubernetes/cluster.js';
import { buildImage, type Image } from '../../fixtures/kubernetes/images.js';
import { startS3 } from '../../fixtures/kubernetes/servers.js';
import { describeWith, missingNatsServer, missingProgram } from '../../fixtures/needs.js';
import { clientTarballOfRelease, installTimeoutMs, repository } from '../../fixtures/packages.js';
import {
  bridgingReleaseOf,
  buildRelease,
  missingHistory,
  newestRelease,
  releaseNamed,
} from '../../fixtures/releases.js';
import { Interruption } from './kubernetes/interruption.js';
import { page, Platform } from './kubernetes/platform.js';
import { Traffic } from './kubernetes/traffic.js';

// Runs the manual's commands on a real Kubernetes, with the image of the unedited Dockerfile, while a writer and
// two readers run. Each test continues where the one before has ended.

jest.setTimeout(installTimeoutMs);

const missing = missingKubernetes() ?? missingNatsServer() ?? missingProgram('minio');
const IMAGE = 'registry.example.org/metad';
const VALUES = 'setup/kubernetes/values.yaml';
const PODS = ['metad-0', 'metad-1', 'metad-2'];
const UPGRADE = 'helm upgrade metad $CHART --reuse-values';

let platform: Platform;
let traffic: Traffic;
let image: Image;
let s3: Record<string, string>;

const type = (commands) => platform.type(commands);
const listClaims = async () =>
  (await platform.get('pvc')).items.map(({ metadata }) => metadata.name);
const claimsOf = (name) => PODS.map((pod) => `${name}-${pod}`);
const listProtectedClaims = async () =>
  (await platform.get('pvc')).items
    .filter(({ metadata }) =>
      metadata.annotations?.['argocd.argoproj.io/sync-options']?.includes('Prune=false'),
    )
    .map(({ metadata }) => metadata.name);
const waitForPods = () =>
  type(`kubectl wait pod ${PODS.join(' ')} --for=condition=Ready --timeout 5m`);
const runJob = (name, from) =>
  type(`kubectl create job ${name} --from=cronjob/${from}
    kubectl wait job/${name} --for=condition=Complete --timeout 4m`);
const waitUntilHealthy = () =>
  eventually('the cluster is healthy', () => type('metactl check health --strict'));

/** Runs commands, and checks that they replace the process of every node. */
async function expectRestart(action: () => Promise<unknown>) {
  const before = await platform.listProcesses();
  await action();
  const after = await platform.listProcesses();
  expect([after.length, after.filter((one) => before.includes(one))]).toEqual([3, []]);
}

/** Stops the writer, so that the next backup has all its writes, and the readers that the outage would fail. */
async function withOutage(action: () => Promise<unknown>) {
  await Promise.all([traffic.stop('writer'), traffic.stop('http-reader')]);
  await action();
  await waitUntilHealthy();
  traffic.run('writer');
  await traffic.startHttpReader();
  await traffic.forgive('reader');
}

/** Runs a step and checks the traffic. A failure shows the cluster, and fails the later steps at once. */
async function step(action: () => Promise<unknown>) {
  if (platform.hasFailed) throw new Error('an earlier test has failed');
  try {
    await action();
    await traffic.check();
  } catch (error) {
    platform.hasFailed = true;
    process.stderr.write(`${error.stack}\n${await platform.cluster.describe()}`);
    throw error;
  }
}

describeWith(missing, 'the chart with the values of metad init', () => {
  beforeAll(async () => {
    image = await buildImage(repository, `${IMAGE}:0.12.0`);
    const rules = await buildImage(join(import.meta.dirname, 'kubernetes'), `${IMAGE}:rules-2`);
    platform = await Platform.open(4, [image, rules]);
    const install = await platform.prepare();
    const hookLog = await platform.runHookAsArgo(install.slice(install.indexOf('--namespace')));
    expect(hookLog).toBe('no pod restarts while another is down');
    expect(install).toContain('--wait');
    await type(install);
    traffic = new Traffic(platform);
    await traffic.start();
  });
  afterAll(() => platform.cluster.stop());

  it('runs its jobs, and metactl in a pod', () =>
    step(async () => {
      for (const job of ['backup', 'verify', 'full']) await runJob(job, `metad-${job}`);
      expect(await type(page.commands('Running metactl'))).toMatch(/metad-2 +up/);
      expect(
        await platform.refuse('kubectl exec metad-0 -- metactl get cell large -n prod'),
      ).toContain('_INBOX');
      await waitUntilHealthy();
    }));

  it('fails no call during a rolling restart', () =>
    step(() => expectRestart(() => type(page.blocks('Upgrading')[1]))));

  it('reports a pod that stays pending, and meanwhile refuses to restart another', () =>
    step(async () => {
      const { nodeName } = (await platform.get('pod metad-0')).spec;
      await type(`kubectl cordon ${nodeName}; kubectl delete pod metad-0`);
      await eventually('metad-1 reports metad-0', async () =>
        /^metad_member_reachable\{.*member="metad-0".*\} 0$/m.test(
          await platform.fetchFrom('metad-1', '/metrics'),
        ),
      );
      const before = await platform.listProcesses();
      const change = '--set podAnnotations.changed=yes';
      const refusal = 'would restart metad-2 while metad-0 is down';
      expect(await platform.refuse(`${UPGRADE} ${change}`)).toContain(refusal);
      const flags = `--values ${VALUES} --set image.repository=${IMAGE} ${change}`;
      expect(await listProtectedClaims()).toEqual(['metad-backup']);
      expect(await platform.runHookAsArgo(flags)).toContain(refusal);
      expect(await listProtectedClaims()).toEqual(await listClaims());
      await type(`${UPGRADE} --set backup.keep=30d; helm rollback metad 1`);
      expect(await platform.listProcesses()).toEqual(before);
      await type(`kubectl uncordon ${nodeName}`);
      await waitForPods();
    }));

  it('takes a renewed certificate and a new database password without a restart', () =>
    step(async () => {
      const before = await platform.listProcesses();
      platform.issueCertificate();
      await platform.changeSetUp('metad setup update --https-cert tls.crt --https-key tls.key');
      for (const { status } of await platform.listPods()) {
        await eventually(`${status.podIP} serves the new certificate`, () =>
          type(
            `openssl s_client -connect ${status.podIP}:8080 </dev/null 2>/dev/null | openssl x509 | cmp - tls.crt`,
          ),
        );
      }
      await traffic.check();

      await platform.changeSetUp('metad setup rotate database-password');
      const query = (columns) =>
        type(
          `psql postgres://db-1/postgres -Atc "SELECT ${columns} FROM pg_stat_activity WHERE usename = 'metad'"`,
        );
      await query('pg_terminate_backend(pid, 200000)');
      await eventually(
        'all nodes have a new connection',
        async () => (await query('count(DISTINCT client_addr)')) === '3\n',
      );
      await eventually('the tables are current', () => type('metactl check tables'));
      await traffic.forgive('http-reader');
      expect(await platform.listProcesses()).toEqual(before);
    }));

  it("takes a platform's values from the set-up, and passes a rollback under Argo CD", () =>
    step(async () => {
      await type('kubectl create priorityclass control-plane --value 1000');
      const digest = await platform.cluster.digestOf(image);
      const own = {
        image: { digest },
        podLabels: { 'example.org/team': 'a' },
        priorityClassName: 'control-plane',
      };
      await type(`helm get values metad --output yaml >earlier.yaml`);
      for (const [name, value] of Object.entries(own))
        platform.edit('setup/setup.yaml', `chartValues.${name}`, value);
      platform.edit('setup/setup.yaml', 'chartValues.backup', { keep: '9d' });
      await expectRestart(() => platform.changeSetUp('metad setup update'));
      for (const pod of await platform.listPods()) {
        expect(pod).toMatchObject({
          metadata: { labels: own.podLabels },
          spec: { priority: 1000, containers: [{ image: `${IMAGE}@${digest}` }] },
        });
      }
      platform.edit('setup/setup.yaml', 'chartValues.backup', {});
      await platform.changeSetUp('metad setup update');
      expect(await type('kubectl get cronjob metad-backup --output yaml')).not.toContain('--keep');

      const { nodeName } = (await platform.get('pod metad-1')).spec;
      await type(`kubectl cordon ${nodeName}; kubectl delete pod metad-1`);
      expect(await platform.runHookAsArgo('--values earlier.yaml')).toBe(
        'no pod restarts while another is down',
      );
      await type(`kubectl uncordon ${nodeName}`);
      await waitForPods();
    }));

  it('adds and removes a node, by hand and with metad setup', () =>
    step(async () => {
      const [grow, shrink] = page.blocks('Changing the nodes');
      await type(grow);
      expect(await type('metactl cluster status')).toMatch(/metad-3 +up/);
      await type('kubectl rollout status statefulset/metad');
      await type(shrink);
      await platform.changeSetUp('metad setup add-node metad-3');
      expect(await type('metactl cluster status')).toMatch(/metad-3 +up/);
      await platform.changeSetUp('metad setup remove-node metad-3');
      expect(await listClaims()).toEqual([...claimsOf('data'), 'metad-backup']);
    }));

  it('replaces a volume, and leaves the other members on their machines', () =>
    step(async () => {
      const [first, , third] = await platform.listProcesses();
      const { volumeName } = (await platform.get('pvc data-metad-1')).spec;
      await type(page.commands('Replacing a volume'));
      await waitForPods();
      expect((await platform.get('pvc data-metad-1')).spec.volumeName).not.toBe(volumeName);
      expect(await platform.listProcesses()).toEqual([first, expect.any(String), third]);
    }));

  it('founds no empty cluster when all volumes are lost, and restores the backup', () =>
    step(async () => {
      const [restore, finish] = page.blocks('Restoring');
      await withOutage(async () => {
        await runJob('last', 'metad-backup');
        expect(await platform.refuse(restore[1])).toContain(restore[0]);
        await type(`kubectl delete pvc ${claimsOf('data').join(' ')} --wait=false
        kubectl delete pod ${PODS.join(' ')}`);
        for (const pod of PODS) await platform.logSays(pod, /no new cluster is founded.*restore/);
        for (const command of ['metactl check health', page.commands('Running metactl')])
          expect(await platform.refuse(command)).toContain('restore its backup');
        expect((await platform.get('statefulset metad')).status.availableReplicas).toBe(0);

        await type(restore);
        expect(await type(page.quotedCommand('Restoring', 'kubectl logs'))).toMatch(
          /^restored \d+ records/m,
        );
        await type(finish);
      });
      expect(await listClaims()).toEqual([
        ...claimsOf('data-2'),
        ...claimsOf('data'),
        'metad-backup',
      ]);
      expect(await listProtectedClaims()).toEqual(await listClaims());
      await type(page.blocks('Restoring')[2]);
    }));

  it('does not restore again when the restored volume is lost', () =>
    step(async () => {
      const swap = (command) =>
        command.replace(/metad-([01])/g, (_, n) => `metad-${1 - n}`).replace('data-', 'data-2-');
      const commands = page.commands('Replacing a volume').map(swap);
      await type([...commands.slice(0, -1), `${UPGRADE} --set backup.keep=30d`]);
      await platform.logSays('metad-0', /member replace metad-0/);
      await type(commands.at(-1));
      await waitForPods();
    }));

  it('is restored with the commands of metad setup', () =>
    step(async () => {
      await withOutage(async () => {
        await runJob('kept', 'metad-backup');
        await type('metactl cmd PutCell --set cell=after-the-backup slots=1');
        await platform.changeSetUp(
          'metad setup restore --from /backup/prod-2 --backup /backup/new',
        );
      });
      expect(await platform.refuse('metactl get cell after-the-backup')).toContain('NOT_FOUND');
      expect((await listClaims()).filter((name) => /^data-restored/.test(name))).toHaveLength(3);
    }));

  it('changes its layout, after an attempt that fails', () =>
    step(async () => {
      const [prepare, restore, giveUp] = page.blocks('Changing the layout');
      await withOutage(async () => {
        await type(prepare);
        const tooMany = restore.map((command) =>
          command.replace('--partitions,8', '--partitions,0'),
        );
        expect(await platform.refuse(tooMany)).toContain('--partitions must be');
        await type(giveUp);
        await type('metactl cmd PutCell --set cell=after-the-attempt slots=1');

        await type(prepare.slice(3).map((command) => command.replace('layout-2', 'layout-3')));
        await type(restore);
        await runJob('changed', 'metad-backup');
      });
      const status = JSON.parse(await type('metactl cluster status --output json'));
      expect(status.partitions.filter(({ partition }) => partition > 0)).toHaveLength(8);
      expect(await type('metactl get cell after-the-attempt')).toContain('slots');
      expect(await listClaims()).toEqual(expect.arrayContaining(claimsOf('data-2')));
    }));

  it('keeps the log of a backup that fails or hangs', () =>
    step(async () => {
      const firstFailedPod = (job) =>
        eventually(`a pod of ${job} has failed`, async () => {
          const { items } = await platform.get(`pods --selector job-name=${job}`);
          return items.find(({ status }) => status.phase === 'Failed');
        });
      s3 = await startS3(platform.cluster, 'backups');
      platform.cluster.spawn(`node --eval 'net.createServer().listen(9001)'`);
      const silentS3 = JSON.stringify({ ...s3, AWS_ENDPOINT_URL: 'http://s3-1:9001' });
      await type(`${UPGRADE} --set backup.place=/backup/prod-2
      kubectl create job fails --from=cronjob/metad-backup
      ${UPGRADE} --set backup.place=s3://backups/prod,backup.deadlineSeconds=10 --set-json 'backup.settings=${silentS3}'
      kubectl create job hangs --from=cronjob/metad-backup`);
      expect((await firstFailedPod('hangs')).status.reason).toBe('DeadlineExceeded');
      await type('kubectl wait job/fails --for=condition=Failed --timeout 4m');
      const logs = await type(page.quotedCommand('Backups', 'kubectl logs'));
      expect(logs).toMatch(/\/backup\/prod-2 .*was restored/);
      await type('kubectl delete job fails hangs');
    }));

  it('is installed again from a backup in S3, without any claim', () =>
    step(async () => {
      await withOutage(async () => {
        await type(
          `${UPGRADE} --set backup.deadlineSeconds=14400,backup.settings.AWS_ENDPOINT_URL=${s3.AWS_ENDPOINT_URL}`,
        );
        await runJob('to-s3', 'metad-backup');
        await type(`helm get values metad --output yaml >last.yaml
        helm uninstall metad --wait
        kubectl delete jobs,pvc --all
        helm install metad $CHART --values last.yaml --wait --timeout 1h --set-json 'restore.flags=[]' \
          --set restore.from=s3://backups/prod,storage.name=data,backup.place=s3://backups/prod-2`);
        await runJob('to-s3', 'metad-backup');
      });
    }));

  it('rolls out new rules', () =>
    step(async () => {
      await expectRestart(() => type(page.commands('Rolling out new rules')));
      await traffic.forgive('http-reader');
      expect(await platform.refuse('metactl cmd PutPool --set name=a size:=9')).toContain(
        'too large',
      );
    }));
});

/** Declares tests that begin with an earlier release installed, with its metactl, and with a released client. */
function describeRelease(name: string, declareTests: () => void) {
  const release = releaseNamed(name);
  const { commit } = release;
  const title = `the chart and the image of release ${name}`;
  describeWith(missing ?? missingHistory(commit), title, () => {
    beforeAll(async () => {
      const { root } = await buildRelease(commit);
      const images = [
        await buildImage(root, `${IMAGE}:${name}.0`),
        await buildImage(repository, `${IMAGE}:0.12.0`),
      ];
      platform = await Platform.open(3, images);
      await type(await platform.prepare(root));
      await type('kubectl rollout status statefulset/metad');
      traffic = new Traffic(platform);
      await traffic.start(
        await clientTarballOfRelease(await buildRelease(bridgingReleaseOf(release).commit)),
      );
    });
    afterAll(() => platform.cluster.stop());
    declareTests();
  });
}

describeRelease(newestRelease.name, () => {
  const OLD_CHART = `./dist/packages/metad-${newestRelease.name}.0.tgz`;
  const [stopNodes, restoreCommand] = page.blocks('Restoring')[0];
  const restoreOnto = (name) => `${restoreCommand.replace('data-2', name)} ${Interruption.FLAG}`;
  const deleteHook = () => type('kubectl delete job metad-hook --cascade=foreground');
  let interruption: Interruption;

  it('are upgraded with their values', () =>
    step(async () => {
      await runJob('before', 'metad-backup');
      platform.useRelease(repository);
      await expectRestart(() => type(page.blocks('Upgrading')[0]));
      const images = (await platform.listPods()).map(({ spec }) => spec.containers[0].image);
      expect(images).toEqual(PODS.map(() => `${IMAGE}:0.12.0`));
      await waitUntilHealthy();
    }));

  it('take over no restore after which the old nodes have run', () =>
    step(async () => {
      interruption = await Interruption.prepare(platform);
      await withOutage(async () => {
        await runJob('first', 'metad-backup');
        await type(stopNodes);
        await interruption.holdJob();
        await interruption.cancelHelm(restoreOnto('data-2'), /is restoring/);
        await deleteHook();
        await interruption.releaseJob();
        expect(await listProtectedClaims()).toEqual([
          'data-2-metad-0',
          ...claimsOf('data'),
          'metad-backup',
        ]);

        await type(`${UPGRADE} --wait --timeout 30m`);
        await type('metactl cmd PutCell --set cell=after-the-attempt slots=1');
        await runJob('second', 'metad-backup');
        await type(stopNodes);
        expect(await platform.refuse(restoreOnto('data-2'))).toContain('nodes have run since');
        await type(`${UPGRADE} --wait --timeout 30m`);
      });
    }));

  it('finish a restore of the old hook, although Helm, the API server and the log fail', () =>
    step(async () => {
      const restore = restoreOnto('data-3');
      await withOutage(async () => {
        await runJob('third', 'metad-backup');
        await type(stopNodes);
        await interruption.holdJob();
        await interruption.cancelHelm(
          `${restore.replace('$CHART', OLD_CHART)} --set image.tag=0.12.0`,
          /is restoring/,
        );
        await deleteHook();

        await interruption.cancelHelm(restore, /^taking over the job/);
        const reconnectHook = await interruption.cutHookFromApiServer();
        await platform.logSays('job/metad-hook', /trying again$/);
        const reconnectJob = await interruption.cutApiServerFromJob();
        await interruption.releaseJob();
        // The outage lasts for more than five of the hook's attempts.
        await type('sleep 20');
        await reconnectHook();
        await type('kubectl wait job/metad-hook --for=condition=Complete --timeout 4m');
        await reconnectJob();
        await platform.logSays('job/metad-hook', /^warning: the log of the job .* cannot be read/);
        await type('kubectl wait job/metad-restore --for=delete --timeout 4m');

        await type(restore);
        await platform.logSays('job/metad-hook', /has been restored onto data-3-metad-0/);
        await type(page.blocks('Restoring')[1]);
      });
      expect(await type('metactl get cell after-the-attempt')).toContain('slots');
      expect(await listProtectedClaims()).toEqual([
        'data-2-metad-0',
        ...claimsOf('data-3'),
        ...claimsOf('data'),
        'metad-backup',
      ]);
    }));
});

describeRelease('0.8', () => {
  it('stall at the first pod of a rolling upgrade, while the old pods serve', () =>
    step(async () => {
      await runJob('before', 'metad-backup');
      const [first, second] = await platform.listProcesses();
      platform.useRelease(repository);
      const [rolling] = page.blocks('Upgrading')[0];
      expect(await platform.refuse(rolling.replace('30m', '30s'))).toContain('UPGRADE FAILED');
      await platform.logSays(
        'metad-2',
        /an earlier release runs on metad-0, metad-1 .*stop all nodes/,
      );
      expect(await platform.listProcesses()).toEqual([first, second, expect.any(String)]);
      expect((await platform.get('statefulset metad')).status.readyReplicas).toBe(2);
      platform.useRelease((await buildRelease(releaseNamed('0.8').commit)).root);
      // A node of 0.8 closes its port at once.
      await traffic.forgive('http-reader');
    }));

  it('are upgraded from zero pods with their values and Secrets, and continue their backup', () =>
    step(async () => {
      platform.useRelease(repository);
      await withOutage(() => expectRestart(() => type(page.blocks('Upgrading')[2])));
      const images = (await platform.listPods()).map(({ spec }) => spec.containers[0].image);
      expect(images).toEqual(PODS.map(() => `${IMAGE}:0.12.0`));
      await Promise.all(['backup', 'verify'].map((job) => runJob(job, `metad-${job}`)));
      await waitUntilHealthy();
    }));

  it('then take the new values of metad init', () =>
    step(async () => {
      await platform.changeSetUp('metad setup adopt');
      expect((await platform.get('configmap metad')).data).toMatchObject({
        METAD_FOUNDING_GUARD: 'off',
        METAD_BACKUP_MAX_AGE: 'none',
      });
      platform.edit(VALUES, 'upgradeGuard', true);
      platform.edit(VALUES, 'secrets.asFiles', true);
      await expectRestart(() => platform.changeSetUp('metad setup update --founding-guard on'));
      expect((await platform.get('configmap metad')).data.METAD_FOUNDING_GUARD).toBe('on');
      expect(await type('helm get hooks metad')).toContain('metad-hook');
    }));
});
