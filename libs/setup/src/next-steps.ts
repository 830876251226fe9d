/**
 * The commands that install the pending changes. Servers come before their clients, so that a new secret is accepted
 * before it is used, and a node has caught up before the next one restarts.
 */
import { join } from 'node:path';
import { ChartChange } from './chart-change.js';
import { PREVIOUS_CONTEXT_PATH } from './client-files.js';
import { listDatabaseSteps } from './database-steps.js';
import { SECRETS_PATH, VALUES_PATH } from './kubernetes-files.js';
import { mergeChanges, type Machine, type PendingChange } from './pending-changes.js';
import { listChartRestoreSteps, listMachineRestoreSteps } from './restore-steps.js';
import { listNextRotationSteps } from './rotation.js';
import type { Setup } from './setup.js';
import {
  formatSteps,
  here,
  installCommandOf,
  localPath,
  metactl,
  onMachine,
  pathOnMachine,
  setupCommandOf,
  when,
  type Step,
} from './steps.js';

/** The time within which a node uses the files that were installed for it. */
const SETTLING_TIME = { systemd: '10s', kubernetes: '2m' };

export class NextSteps {
  private readonly change: PendingChange;
  /** The files that the pending changes have written, and that the folder still has. */
  private readonly paths: readonly string[];

  constructor(
    private readonly setup: Setup,
    private readonly pending: readonly PendingChange[],
    exists: (path: string) => boolean,
  ) {
    this.change = pending.reduce(mergeChanges);
    this.paths = this.change.paths.filter(exists);
  }

  /** Returns an empty text if the changes have left nothing to install. */
  format(): string {
    const steps = this.listSteps();
    if (steps.length === 0) return '';
    const { setup, pending, change } = this;
    const { revision: earlier } = pending.at(-2) ?? {};
    return formatSteps([
      ...when(
        earlier !== undefined,
        `These steps include those of earlier changes, which nobody has marked as done. Skip a step that is done only if its files have not changed since. If everything up to revision ${earlier} is installed, \`${setupCommandOf(setup, `done ${earlier}`)}\` prints the rest.`,
      ),
      ...this.listChecks(),
      ...steps,
      'Record that these steps are done. Until then, every metad setup repeats them.',
      here(setupCommandOf(setup, `done ${change.revision}`)),
      ...describeRotations(setup, 'When all this is done'),
    ]);
  }

  private listChecks(): Step[] {
    const { setup, change } = this;
    // The cluster is down before a restore.
    if (change.restore !== null) return [];
    const check = (flags: string): Step =>
      here(metactl(`check setup ${localPath(setup)} ${flags}`, this.chooseContextOfCheck()));
    if (change.requiredRevision !== null) {
      const hasSafeBrokerStep =
        this.hasChanged(/^broker\.conf$/) && !change.revokingFiles.includes('broker.conf');
      const otherwise = change.revokingFiles.includes('field-keys')
        ? 'Do not skip this check, and do not go on while it reports a field key, because nobody can read the values of a lost key.'
        : 'To revoke anyway, go on; whatever still uses the revoked value is locked out until it has the new one.';
      return [
        check(`--revision ${change.requiredRevision} --within ${SETTLING_TIME[setup.target]}`),
        `Go on only if the check passes, because the next steps revoke a secret, a login or an authority. If the check names a member that is behind, ${hasSafeBrokerStep ? 'update the brokers and then ' : ''}give that member its files, and repeat the check. The check does not see your services. ${otherwise}`,
      ];
    }
    // Under systemd, install.sh refuses a fork. Nothing keeps kubectl from replacing the keys of another copy.
    // The check ignores pods that are down, and cannot run if all are. The operator must then make sure
    // that this is the right copy, and skip the check.
    return when(
      setup.target === 'kubernetes' && this.paths.includes(SECRETS_PATH),
      check('--copy-only'),
      'Stop if the check reports that this copy of the folder is older or has forked, because its Secrets may lack keys that are in use.',
    );
  }

  /** The check comes before the brokers' files, so the brokers may not accept a new key of the administrator yet. */
  private chooseContextOfCheck(): string {
    const { folder, secrets } = this.setup;
    const hasNewKey = secrets['admin-key'].length > 1 && this.paths.includes('admin/admin.nk');
    return hasNewKey ? join(folder, PREVIOUS_CONTEXT_PATH) : 'metad';
  }

  private listSteps(): Step[] {
    const { setup, change } = this;
    const logins = this.paths.filter((path) => /^(application|buckets\/)/.test(path));
    const monitoring = this.paths.filter((path) => path.startsWith('monitoring/'));
    return [
      ...when(this.hasChanged(/^[^/]*broker/), ...this.listBrokerSteps()),
      ...when(
        this.hasChanged(/^admin\/[^/]*\.json$/),
        here(`install -D -m 600 -t ~/.config/nats/context ${localPath(setup, 'admin')}/*.json`),
      ),
      // The nodes follow at once, because PostgreSQL rejects the old password from here on. A node
      // that got the new password earlier opens no new connection until this step.
      ...when(
        !change.adoptsDatabase && this.hasChanged(/^database\.sql$/),
        ...listDatabaseSteps(setup),
      ),
      ...(setup.target === 'systemd' ? this.listMachineSteps() : this.listChartSteps()),
      // This sets the password too, so install.sh must first have found that the machines have the same one.
      ...when(change.adoptsDatabase, ...listDatabaseSteps(setup, ' --set adopt=on')),
      ...when(change.hasNewFieldKey, here(metactl('secret rotate'))),
      ...when(
        monitoring.length > 0,
        `Give Prometheus or Grafana the new ${monitoring.join(', ')}.`,
      ),
      ...logins.map((path) => `Deploy ${path} to the services that use this login.`),
    ];
  }

  /**
   * A broker drops the subscriptions that a route sends for an account which it does not know yet, and only a
   * new route sends them again (nats-server issue 8560). One address may lead to several brokers.
   */
  private listBrokerSteps(): Step[] {
    const { setup, change } = this;
    const restarts = change.hasNewAccount && setup.broker.length > 1;
    return [
      ...when(
        change.hasNewAccount,
        `The brokers get a new account, which a reload does not pass along routes. ${restarts ? 'Restart them' : 'If the broker has routes to others, restart them all instead of reloading,'} one at a time, each after the one before has rejoined.`,
      ),
      {
        place: "On each broker's machine, as root",
        commands: [
          `sh ${pathOnMachine(setup, 'install-broker.sh')}`,
          `systemctl ${restarts ? 'restart' : 'reload'} nats-server`,
        ],
      },
    ];
  }

  private listMachineSteps(): Step[] {
    const { setup } = this;
    const { added, removed, restore } = this.change;
    if (restore !== null) return listMachineRestoreSteps(setup, restore);
    const isAdded = ({ name }: Machine): boolean => added.includes(name);
    return [
      ...setup.nodes.filter((node) => !isAdded(node)).flatMap((node) => this.updateNode(node)),
      ...setup.nodes.filter(isAdded).flatMap((node) => [
        onMachine(
          node,
          installCommandOf(setup, node),
          `systemctl enable --now metad@${node.name}`,
          // The node may already run with the files of the change that added it.
          ...(this.hasChangedSinceAdded(node) ? [`systemctl restart metad@${node.name}`] : []),
        ),
        here(metactl(`member add ${node.name} --wait`)),
      ]),
      ...removed.flatMap((node) => {
        const keepsJobs = setup.nodes.some(({ host }) => host === node.host);
        const timers = keepsJobs ? '' : ' metad-backup.timer metad-verify.timer';
        return [
          here(metactl(`member remove ${node.name} --wait`)),
          onMachine(node, `systemctl disable --now metad@${node.name}${timers}`),
          `You can then delete ${setup.root}/var/lib/metad/${node.name} on that machine.`,
        ];
      }),
    ];
  }

  private updateNode(node: Machine): Step[] {
    const files = filesOfNode(node, this.paths);
    if (files.length === 0) return [];
    const install = installCommandOf(this.setup, node);
    const restarts = [`metad/${node.name}.env`, 'systemd/metad@.service'].some((file) =>
      files.includes(file),
    );
    if (!restarts && !files.some((file) => /^metad\/(?!jobs\.)/.test(file)))
      return [onMachine(node, install)];
    return [
      onMachine(node, install, `systemctl ${restarts ? 'restart' : 'reload'} metad@${node.name}`),
      here(metactl(`node wait ${node.name}`)),
    ];
  }

  private hasChangedSinceAdded(node: Machine): boolean {
    return this.pending.some(
      ({ added, paths }) => !added.includes(node.name) && filesOfNode(node, paths).length > 0,
    );
  }

  private listChartSteps(): Step[] {
    const { added, restartsPods, restore } = this.change;
    const chart = new ChartChange(this.setup, this.change.removedValues);
    if (restore !== null) {
      const { revision } = this.pending.findLast((one) => one.restore !== null) ?? this.change;
      return listChartRestoreSteps(chart, restore, revision);
    }
    const hasNewSecrets = this.paths.includes(SECRETS_PATH);
    const hasNewValues = this.paths.includes(VALUES_PATH);
    const removed = this.change.removed
      .map(({ name }) => name)
      .sort((one, other) => one.localeCompare(other, 'en', { numeric: true }));
    const commands = [
      ...removed
        .toReversed()
        .flatMap((name) => [
          metactl(`node drain ${name}`),
          chart.waitUntilDropped(name),
          metactl(`member remove ${name} --wait`),
        ]),
      ...(hasNewSecrets ? chart.applySecrets() : []),
      hasNewValues && chart.upgrade(),
      ...added.map((name) => metactl(`member add ${name} --wait`)),
      ...(restartsPods ? chart.restart() : hasNewValues ? [chart.waitForRollout()] : []),
      ...removed.map((name) => chart.deleteClaim(name)),
    ].filter((command) => command !== false);
    return [
      ...when(removed.length > 0, 'Skip the drain of a node that is down.'),
      ...when(commands.length > 0, here(...commands)),
      ...when(
        hasNewSecrets,
        'The pods normally have the new files within seconds, but Kubernetes can take two minutes.',
      ),
    ];
  }

  private hasChanged(pattern: RegExp): boolean {
    return this.paths.some((path) => pattern.test(path));
  }
}

/** Returns those of `paths` that are in a node's folder, relative to that folder. */
const filesOfNode = ({ name }: Machine, paths: readonly string[]): string[] =>
  paths
    .filter((path) => path.startsWith(`nodes/${name}/`))
    .map((path) => path.slice(`nodes/${name}/`.length));

/** Returns a sentence with the command that continues each unfinished rotation. */
export const describeRotations = (setup: Setup, moment: string): string[] =>
  listNextRotationSteps(setup.secrets).map(
    (step) => `The old secret is still valid. ${moment}, run \`${setupCommandOf(setup, step)}\`.`,
  );
