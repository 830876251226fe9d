/** The requests that the hook sends to the API server. The image has no client library for Kubernetes. */
import { readFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

const REQUEST_TIMEOUT_MS = 10_000;
const PAUSE_MS = 1_000;
/** This is below Helm's default `--timeout`, so that Helm can still show the cause. */
const OUTAGE_MS_MAX = 120_000;
/** A log comes from the pod's machine, which can stay unreachable while the API server works. */
const LOG_OUTAGE_MS_MAX = 15_000;
const DENIALS_MAX = 30;

/** The status 0 stands for a request without a reply. */
const isOutage = (status) => [0, 408, 429].includes(status) || status >= 500;
/** A denial can pass, because a new role takes a moment to reach every API server. */
const isDenial = (status) => status === 401 || status === 403;

const GROUPS = {
  statefulsets: 'apis/apps/v1',
  controllerrevisions: 'apis/apps/v1',
  jobs: 'apis/batch/v1',
  cronjobs: 'apis/batch/v1',
  poddisruptionbudgets: 'apis/policy/v1',
};

export class KubernetesApi {
  outageMsMax = OUTAGE_MS_MAX;
  /** The time of the first failure since the last reply, so that several requests share the limit. */
  outageBegan = null;

  /** `readToken` is called for each request, because a token expires during a long restore. */
  constructor(server, namespace, readToken, print) {
    this.server = server;
    this.namespace = namespace;
    this.readToken = readToken;
    this.print = print;
  }

  /** `folder` has the files of the pod's service account. */
  static ofPod(folder, print) {
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
    const read = (name) => readFileSync(`${folder}/${name}`, 'utf8');
    const server = `https://${isIPv6(host) ? `[${host}]` : host}:${port}`;
    return new KubernetesApi(server, read('namespace'), () => read('token'), print);
  }

  /** Returns null if the object does not exist. */
  async get(resource, name) {
    return JSON.parse(await this.send('GET', resource, `/${name}`, { accepted: [404] }));
  }

  async list(resource, labels = {}) {
    const labelSelector = Object.entries(labels).map((label) => label.join('='));
    const query = new URLSearchParams({ labelSelector: labelSelector.join() });
    return JSON.parse(await this.send('GET', resource, `?${query}`)).items;
  }

  /** Returns null if the object exists, because an attempt whose reply was lost may have created it. */
  async create(resource, object) {
    return JSON.parse(await this.send('POST', resource, '', { body: object, accepted: [409] }));
  }

  /** Sets some of an object's annotations. An object that no longer exists is no error. */
  async annotate(resource, name, annotations) {
    const body = { metadata: { annotations } };
    await this.send('PATCH', resource, `/${name}`, { body, accepted: [404] });
  }

  /** Begins to delete an object and its pods, but not a later object of the same name. */
  async delete(resource, { metadata: { name, uid } }) {
    const body = { propagationPolicy: 'Foreground', preconditions: { uid } };
    await this.send('DELETE', resource, `/${name}`, { body, accepted: [404, 409] });
  }

  /** Returns the current state of an object, or null if it has been deleted or replaced. */
  async refresh(resource, { metadata: { name, uid } }) {
    const object = await this.get(resource, name);
    return object?.metadata.uid === uid ? object : null;
  }

  async waitUntilGone(resource, object) {
    while ((await this.refresh(resource, object)) !== null) await this.pause();
  }

  /** Returns null if the pod's container has not started. */
  readLog(pod, container) {
    const path = `/${pod}/log?container=${container}&tailLines=1000`;
    return this.send('GET', 'pods', path, { accepted: [400], outageMsMax: LOG_OUTAGE_MS_MAX });
  }

  /** Makes all later requests, except those for a log, wait for the end of an outage of any length. */
  removeOutageLimit() {
    this.outageMsMax = Infinity;
  }

  pause() {
    return sleep(PAUSE_MS);
  }

  now() {
    return performance.now();
  }

  /** Returns the text of the reply, or null if its status is one of `accepted`. */
  async send(method, resource, path, { body, accepted = [], outageMsMax = this.outageMsMax } = {}) {
    const url = `${this.server}/${GROUPS[resource] ?? 'api/v1'}/namespaces/${this.namespace}/${resource}${path}`;
    for (let denials = 0; ; await this.pause()) {
      const { status, text } = await this.sendOnce(method, url, body);
      const failure = `${method} ${url} failed: ${text.trim()}`;
      if (isOutage(status)) {
        if (this.outageBegan === null) this.print(`${failure}; trying again`);
        this.outageBegan ??= this.now();
        if (this.now() - this.outageBegan < outageMsMax) continue;
        throw new Error(failure);
      }
      this.outageBegan = null;
      if (accepted.includes(status)) return null;
      if (status >= 200 && status < 300) return text;
      denials += 1;
      if (!isDenial(status) || denials === DENIALS_MAX) throw new Error(failure);
    }
  }

  async sendOnce(method, url, body) {
    try {
      const response = await fetch(url, {
        method,
        body: JSON.stringify(body),
        headers: {
          authorization: `Bearer ${this.readToken()}`,
          'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
        },
        signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
      });
      return { status: response.status, text: await response.text() };
    } catch (error) {
      return { status: 0, text: error.cause?.message ?? error.message };
    }
  }
}

/** Returns the labels of the objects of one of the chart's programs. */
export const labelsOf = (release, name = 'metad') => ({
  'app.kubernetes.io/name': name,
  'app.kubernetes.io/instance': release,
});

export const hasCondition = (object, type) =>
  object.status?.conditions?.some((one) => one.type === type && one.status === 'True') ?? false;
