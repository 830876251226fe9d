// Reads a Kubernetes manifest as a record of the kind that `metactl kind from-crd` made for it.
import { unknownFieldError } from '@metad/contract';
import { isObject } from '@metad/foundation';
import { itemDeclaration, type FieldDeclaration, type KindDeclaration } from '@metad/kinds';
import { toKebabCase } from '../kinds/from-crd/convert.js';
import { fieldNameFor } from '../kinds/from-crd/field-converter.js';
import { DocumentError, type RecordData, type RecordDocument } from './record-document.js';

/** The API groups of Kubernetes' own objects, which have no CRD. The core group is empty. */
const BUILT_IN_GROUP =
  /^([a-z]*|(admissionregistration|apiregistration|certificates|coordination|discovery|events|flowcontrol\.apiserver|networking|node|rbac\.authorization|resource|scheduling|storage)\.k8s\.io)$/;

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

/** Returns null for one of Kubernetes' own objects. Throws `DocumentError`. */
export function parseManifest(
  { apiVersion, kind, metadata, ...content }: RecordData,
  locate: RecordDocument['locate'],
  warn: (path: string, text: string) => void,
): RecordDocument | null {
  if (typeof apiVersion !== 'string') throw new DocumentError('apiVersion', 'must be a string');
  if (typeof kind !== 'string') throw new DocumentError('kind', 'must be the name of a kind');
  if (kind === 'CustomResourceDefinition') {
    throw new DocumentError(
      'kind',
      'a CRD cannot be applied; metactl kind from-crd converts it to a declaration',
    );
  }
  if (!isObject(metadata)) throw new DocumentError('metadata', 'must be an object with a name');
  const group = apiVersion.replace(/\/?[^/]*$/, '');
  if (BUILT_IN_GROUP.test(group)) {
    warn('kind', `the ${kind} is skipped, because it is not a custom resource`);
    return null;
  }
  for (const [key, value] of Object.entries(metadata)) {
    const path = `metadata.${key}`;
    if (!METADATA.includes(key))
      throw new DocumentError(path, unknownFieldError(key, METADATA).reason);
    if (UNSUPPORTED_METADATA.includes(key) && value !== null) warn(path, `${path} is ignored`);
  }
  const { name, namespace = null, labels = null, annotations = null } = metadata;
  if (typeof name !== 'string') throw new DocumentError('metadata.name', 'must be a string');
  if (namespace !== null && typeof namespace !== 'string')
    throw new DocumentError('metadata.namespace', 'must be a string');
  const kept = isObject(annotations) ? { ...annotations, [LAST_APPLIED]: null } : annotations;
  const pathInFile = (path: string): string =>
    path.replace(/^data\.?/, '').replace(/^(name|namespace|labels|annotations)\b/, 'metadata.$1');
  return {
    kind: toKebabCase(kind),
    qualifiedKind: `${toKebabCase(group.replace(/\..*/, ''))}-${toKebabCase(kind)}`,
    ...(namespace !== null && { namespace }),
    data: { name, labels, annotations: kept, ...content },
    pathInFile,
    locate: (path) => locate(pathInFile(path)),
  };
}

/** Returns a manifest's data with the field names of its kind, and without keys that have no value. */
export function manifestDataFor(kind: KindDeclaration, { name, ...data }: RecordData): RecordData {
  const hasName = kind.key.includes('name') || 'name' in kind.fields;
  const key = Object.fromEntries(kind.key.map((field) => [field, { type: 'id' } as const]));
  return { ...(hasName && { name }), ...convertObject({ ...key, ...kind.fields }, data, true) };
}

function convertObject(
  fields: KindDeclaration['fields'],
  object: RecordData,
  isTopLevel: boolean,
): RecordData {
  const members = withValues(object).map(([property, value]) => {
    const name = Object.hasOwn(fields, property)
      ? property
      : fieldNameFor(property, isTopLevel, new Set(Object.keys(object)));
    return Object.hasOwn(fields, name)
      ? [name, convertValue(fields[name] as FieldDeclaration, value)]
      : [property, value];
  });
  return Object.fromEntries(members) as RecordData;
}

/** A `json` value is stored as it is written. */
function convertValue(field: FieldDeclaration, value: unknown): unknown {
  if (field.type === 'list' && Array.isArray(value))
    return value.map((item) => convertValue(itemDeclaration(field), item));
  if (!isObject(value)) return value;
  if (field.type === 'object') return convertObject(field.fields, value, false);
  if (field.type === 'labels') return Object.fromEntries(withValues(value));
  if (field.type !== 'map') return value;
  return Object.fromEntries(
    withValues(value).map(([key, item]) => [key, convertValue(field.of, item)]),
  );
}

const withValues = (object: RecordData): [string, unknown][] =>
  Object.entries(object).filter(([, value]) => value !== null);
