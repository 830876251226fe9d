/** Observes the job that runs `metad restore`. */
import { createHash } from 'node:crypto';
import { hasCondition } from './kubernetes-api.mjs';

/**
 * Returns the claim that a job fills, the time at which the job began, and a digest of the inputs that
 * decide its result: the arguments, the variables and the claims. The image, the resources and the
 * machine are no inputs. All of this is read from the job's specification, so it also describes a job of release 0.9.
 */
export function describeJob({ metadata, spec }) {
  const { containers, volumes = [] } = spec.template.spec;
  const { args, env = [] } = containers.find(({ name }) => name === 'restore') ?? {};
  const claimOf = (volume) =>
    volumes.find(({ name }) => name === volume)?.persistentVolumeClaim?.claimName;
  // The API server omits an empty value.
  const variables = env.map(({ name, value = '' }) => `${name}=${value}`).sort();
  const inputs = JSON.stringify([args, variables, claimOf('data'), claimOf('backup')]);
  return {
    claim: claimOf('data'),
    began: metadata.creationTimestamp,
    inputs: createHash('sha256').update(inputs).digest('hex'),
  };
}

/** Returns whether the job's pod runs or has succeeded. */
export async function hasStarted(api, job) {
  const pods = await listPods(api, job);
  return pods.some(({ status }) => ['Running', 'Succeeded'].includes(status?.phase));
}

/** Returns `succeeded`, `failed` or `been deleted`. */
export async function waitForJob(api, job) {
  for (let current = job; current !== null; current = await api.refresh('jobs', job)) {
    if (hasCondition(current, 'Complete')) return 'succeeded';
    if (hasCondition(current, 'Failed')) return 'failed';
    await api.pause();
  }
  return 'been deleted';
}

/** Never throws, because the outcome of a job does not depend on its log. */
export async function printLog(api, job, print) {
  try {
    for (const { metadata } of await listPods(api, job))
      print((await api.readLog(metadata.name, 'restore'))?.trimEnd() ?? 'the job has no log');
  } catch (error) {
    print(`warning: the log of the job ${job.metadata.name} cannot be read: ${error.message}`);
  }
}

const listPods = (api, job) => api.list('pods', job.spec.selector.matchLabels);
