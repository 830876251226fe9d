// Reads a Kubernetes manifest as a record of the kind that `metactl kind from-crd` made for it.
import { unknownFieldError } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import { isObject } from '@metad/foundation';
import { DocumentError, type RecordData, type RecordDocument } from './record-document.js';

/** The API groups of Kubernetes' and Kustomize's own objects, which have no CRD. The core group is empty. */
const BUILT_IN_GROUP =
  /^([a-z]*|(admissionregistration|apiregistration|certificates|coordination|discovery|events|flowcontrol\.apiserver|kustomize\.config|networking|node|rbac\.authorization|resource|scheduling|storage)\.k8s\.io)$/;

const STORED_METADATA = ['name', 'namespace', 'labels', 'annotations'];
/** Metadata that Kubernetes maintains. It appears in the output of `kubectl get` and is ignored. */
const SERVER_METADATA = [
  'uid',
  'resourceVersion',
  'generation',
  'creationTimestamp',
  'managedFields',
  'selfLink',
];
const UNSUPPORTED_METADATA = [
  'generateName',
  'ownerReferences',
  'finalizers',
  'deletionTimestamp',
  'deletionGracePeriodSeconds',
];
const METADATA = [...STORED_METADATA, ...SERVER_METADATA, ...UNSUPPORTED_METADATA];
/** kubectl's own copy of the manifest. */
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';

/** A custom resource such as an `AllowList` differs from a list of manifests by having a name. */
export const isManifestList = ({ kind, metadata }: RecordData): boolean =>
  kind === 'List' || (String(kind).endsWith('List') && !(isObject(metadata) && 'name' in metadata));

/** Returns null for one of Kubernetes' own objects. Throws `DocumentError`. */
export function parseManifest(
  { apiVersion, kind, metadata, ...content }: RecordData,
  locate: RecordDocument['locate'],
  warn: (path: string, text: string) => void,
): RecordDocument | null {
  if (typeof apiVersion !== 'string' || !/^(v1|[^/]+\/[^/]+)$/.test(apiVersion)) {
    throw new DocumentError('apiVersion', 'must be a group and a version, such as example.org/v1');
  }
  if (typeof kind !== 'string' || !/^[a-z][a-z\d-]*$/i.test(kind)) {
    throw new DocumentError('kind', 'must be the name of a kind, in ASCII letters and digits');
  }
  if (kind === 'CustomResourceDefinition') {
    warn('kind', 'the CRD is skipped; metactl kind from-crd converts it to a declaration');
    return null;
  }
  const group = apiVersion.replace(/\/?[^/]*$/, '');
  if (BUILT_IN_GROUP.test(group)) {
    warn('kind', `the ${kind} is skipped, because it is not a custom resource`);
    return null;
  }
  if (!isObject(metadata)) throw new DocumentError('metadata', 'must be an object with a name');
  for (const [key, value] of Object.entries(metadata)) {
    const path = `metadata.${key}`;
    if (!METADATA.includes(key))
      throw new DocumentError(path, unknownFieldError(key, METADATA).reason);
    if (UNSUPPORTED_METADATA.includes(key) && value !== null) warn(path, `${path} is ignored`);
  }
  const { name = null, namespace = null, labels = null, annotations = null } = metadata;
  if (name === null) throw new DocumentError('metadata.name', 'is required');
  for (const [key, value] of Object.entries({ name, namespace })) {
    if (value === null || typeof value === 'string') continue;
    throw new DocumentError(`metadata.${key}`, 'must be a string; put it in quotes');
  }
  const stored = Object.entries({ name, labels, annotations: ownAnnotations(annotations) }).filter(
    ([, value]) => value !== null,
  );
  for (const [key, value] of stored) {
    if (isJsonEqual(content[key] ?? value, value)) continue;
    throw new DocumentError(key, `differs from metadata.${key}, which sets the same field`);
  }
  const pathInFile = (path: string): string => {
    const inData = path.replace(/^data\.?/, '');
    const isMetadata =
      path === 'namespace' || stored.some(([key]) => key === inData.split(/[.[]/)[0]);
    return isMetadata ? `metadata.${inData}` : inData;
  };
  return {
    kind,
    apiGroup: group,
    ...(typeof namespace === 'string' && namespace !== '' && { namespace }),
    data: { ...content, ...Object.fromEntries(stored) },
    pathInFile,
    locate: (path) => locate(pathInFile(path)),
  };
}

/** Returns null if the user set no annotation, so that a manifest equals its copy from kubectl. */
function ownAnnotations(annotations: unknown): unknown {
  if (!isObject(annotations)) return annotations;
  const own = Object.entries(annotations).filter(
    ([key, value]) => key !== LAST_APPLIED && value !== null,
  );
  return own.length > 0 ? Object.fromEntries(own) : null;
}
