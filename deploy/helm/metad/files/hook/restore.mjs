/**
 * Restores a backup onto a new claim for the first node. The other nodes then start empty and join it.
 *
 * A pod that starts empty cannot tell a restore from a lost volume, so the pods never restore. A job
 * does, before they exist. The job also binds the claim where the volume of the backup is.
 *
 * The job outlives a hook that is interrupted, and Helm records the restore only after the hook has
 * ended. So the next run of the hook continues from what it finds: a job, or a claim that is marked as restored.
 */
import { isDeepStrictEqual } from 'node:util';
import { hasCondition, labelsOf } from './kubernetes-api.mjs';
import { describeJob, hasStarted, printLog, waitForJob } from './restore-job.mjs';

const CLAIMS = 'persistentvolumeclaims';

/** Marks a claim that this hook has created, so that a failed restore can be repeated on it. */
const CREATED_FOR_RESTORE = 'metad/created-for-restore';
/** These two annotations keep the description of a successful job on its claim, after the job is deleted. */
const RESTORED_INPUTS = 'metad/restored-inputs';
const RESTORE_BEGAN = 'metad/restore-began';

/** templates/_restore.tpl describes `plan`. Throws if the backup is not restored. */
export async function restoreOnce(api, release, plan, print) {
  const { record } = plan;
  const last = (await api.get('configmaps', `${release}-restore`))?.data;
  if (isDeepStrictEqual(last, record))
    return print(
      `${record.from} has been restored before; to restore it again, change storage.name`,
    );
  // The cluster is down until the restore ends, so only Helm's `--timeout` limits the wait.
  api.removeOutageLimit();
  checkFlags(release, record, last);
  await checkBackupPlace(api, release, plan);
  await checkNodesAreStopped(api, release);

  const claims = await api.list(CLAIMS);
  const claim = claims.find(({ metadata }) => metadata.name === plan.claim.metadata.name);
  const job = await api.get('jobs', plan.job.metadata.name);
  const restored = readRestoredMark(claim);
  if (restored !== null) {
    await checkEarlierRestore(api, release, plan, restored);
    print(
      `${record.from} has been restored onto ${claim.metadata.name} by a job of ${restored.began}; to restore it again, change storage.name`,
    );
    return finish(api, plan, restored, job, print);
  }

  checkClaims(release, plan, claims);
  const isTakenOver = await canTakeOver(api, plan, job, claim);
  if (isTakenOver) await checkEarlierRestore(api, release, plan, describeJob(job));
  const current = isTakenOver ? job : await startJob(api, plan, job, claim, print);
  const task = `restoring ${record.from} onto ${plan.claim.metadata.name}`;
  const { name, creationTimestamp } = current.metadata;
  print(
    isTakenOver
      ? `taking over the job ${name}, which began ${task} at ${creationTimestamp}`
      : `the job ${name} is ${task}`,
  );
  const outcome = await waitForJob(api, current);
  await printLog(api, current, print);
  if (outcome !== 'succeeded')
    throw new Error(
      `the job ${name} has ${outcome}, and the old claims are unchanged; try again, with another storage.name if the new claim is not empty`,
    );
  await finish(api, plan, describeJob(current), current, print);
}

const isPresent = (claim) => claim !== undefined && !claim.metadata.deletionTimestamp;

/** Returns the description of the job that has filled a claim, or null. */
function readRestoredMark(claim) {
  const annotations = (isPresent(claim) && claim.metadata.annotations) || {};
  const { [RESTORED_INPUTS]: inputs, [RESTORE_BEGAN]: began } = annotations;
  return inputs === undefined ? null : { inputs, began, claim: claim.metadata.name };
}

/**
 * Returns false for a job that must be replaced. Ending a job loses only time, because `metad restore`
 * fills a claim completely or not at all. A job that has not started is always replaced, because the
 * new values may correct what keeps it from starting.
 */
async function canTakeOver(api, plan, job, claim) {
  if (job === null || !isPresent(claim)) return false;
  const earlier = describeJob(job);
  if (earlier.claim !== claim.metadata.name) return false;
  // No other job can use the claim now, so `checkEarlierRestore` refuses other inputs.
  if (hasCondition(job, 'Complete')) return true;
  if (hasCondition(job, 'Failed') || job.metadata.deletionTimestamp) return false;
  return earlier.inputs === describeJob(plan.job).inputs && hasStarted(api, job);
}

/** Throws unless an earlier job has put on the claim what a new job would. */
async function checkEarlierRestore(api, release, plan, { inputs, began, claim }) {
  const remedy = 'set storage.name to a new name';
  if (inputs !== describeJob(plan.job).inputs)
    throw new Error(
      `the claim ${claim} holds a restore of ${began} with another backup, other flags or other settings; use the same values again, or ${remedy}`,
    );
  if (await haveNodesRunSince(api, release, began))
    throw new Error(
      `the restore onto ${claim} began at ${began}, and nodes have run since then, so it may lack their writes; ${remedy}`,
    );
}

/**
 * An operator may give up on a restore, start the old nodes, and try again later. Their pods and their
 * StatefulSet are gone by then, but the pods have changed the status of the disruption budget.
 */
async function haveNodesRunSince(api, release, time) {
  const budget = await api.get('poddisruptionbudgets', release);
  const writes = budget?.metadata.managedFields ?? [];
  return writes.some(
    (write) => write.subresource === 'status' && Date.parse(write.time) > Date.parse(time),
  );
}

/** Creates the claim and the job, in place of an earlier job. Returns the new job. */
async function startJob(api, plan, earlierJob, earlierClaim, print) {
  const { name } = plan.job.metadata;
  if (earlierJob !== null) {
    print(`replacing the job ${name} of ${earlierJob.metadata.creationTimestamp}`);
    await api.delete('jobs', earlierJob);
    await api.waitUntilGone('jobs', earlierJob);
  }
  // The pod of the earlier job may have kept a deleted claim in existence.
  if (earlierClaim?.metadata.deletionTimestamp) await api.waitUntilGone(CLAIMS, earlierClaim);
  const { metadata } = plan.claim;
  const annotations = { ...metadata.annotations, [CREATED_FOR_RESTORE]: 'true' };
  await api.create(CLAIMS, { ...plan.claim, metadata: { ...metadata, annotations } });
  const created = await api.create('jobs', plan.job);
  if (created !== null) return created;
  const found = await api.get('jobs', name);
  if (found !== null && describeJob(found).inputs === describeJob(plan.job).inputs) return found;
  throw new Error(`another restore has created the job ${name} at the same time; try again`);
}

/** The nodes can start without these steps, so a failure is only a warning. */
async function finish(api, plan, { inputs, began }, job, print) {
  const { metadata } = plan.claim;
  try {
    await api.annotate(CLAIMS, metadata.name, {
      [RESTORED_INPUTS]: inputs,
      [RESTORE_BEGAN]: began,
    });
    // A finished pod would keep its claim from being deleted when that volume is lost.
    if (job !== null) await api.delete('jobs', job);
    // The StatefulSet would create these claims without the annotations that protect them.
    for (const name of plan.otherClaims)
      await api.create(CLAIMS, { ...plan.claim, metadata: { ...metadata, name } });
  } catch (error) {
    print(
      `warning: ${error.message}; the backup is restored, but if the job ${plan.job.metadata.name} still exists when the nodes run, delete it`,
    );
  }
}

/** `--reuse-values` keeps the flags of the last restore, and its `--at` would silently lose data. */
function checkFlags(release, record, last) {
  if (record.flags === '' || record.flags !== last?.flags || record.from === last.from) return;
  throw new Error(
    `restore.flags still has "${record.flags}" from the last restore; change it, or delete the ConfigMap ${release}-restore to use these flags again`,
  );
}

async function checkBackupPlace(api, release, { backupPlace }) {
  const backup = await api.get('cronjobs', `${release}-backup`);
  const { env = [] } = backup?.spec.jobTemplate.spec.template.spec.containers[0] ?? {};
  if (env.some(({ name, value }) => name === 'METAD_BACKUP' && value === backupPlace))
    throw new Error(
      `a restored cluster cannot continue the backup in ${backupPlace}, so give backup.place a new folder`,
    );
}

async function checkNodesAreStopped(api, release) {
  if ((await api.get('statefulsets', release)) !== null)
    throw new Error(
      `a restore replaces the cluster, so first stop its nodes with "kubectl delete statefulset ${release} --cascade=foreground", or remove restore.from`,
    );
  const pods = await api.list('pods', labelsOf(release));
  if (pods.length > 0)
    throw new Error(`a restore replaces the cluster, but these pods still exist: ${namesOf(pods)}`);
}

function checkClaims(release, { record, claim, job }, claims) {
  const taken = claims.filter(
    ({ metadata: { name, annotations } }) =>
      name.replace(/\d+$/, '') === `${record.storage}-${release}-` &&
      !(name === claim.metadata.name && annotations?.[CREATED_FOR_RESTORE]),
  );
  if (taken.length > 0)
    throw new Error(
      `a restore needs new claims, but these exist: ${namesOf(taken)}; set storage.name to a new name, which keeps them`,
    );
  const source = job.spec.template.spec.volumes.find(({ name }) => name === 'backup');
  const name = source?.persistentVolumeClaim.claimName;
  if (name !== undefined && !claims.some(({ metadata }) => metadata.name === name))
    throw new Error(
      `the claim ${name} does not exist; name the claim with the backup in backup.existingClaim`,
    );
}

const namesOf = (objects) => objects.map(({ metadata }) => metadata.name).join(', ');
