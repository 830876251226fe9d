// Recognizes CRDs and JSON Schemas among the documents of a file, and describes both in one form.
import { isObject } from '@metad/foundation';
import { isApiGroup } from '@metad/kinds/rules';
import { UsageError } from '@metad/terminal/errors.js';
import type { Loss } from './draft.js';
import { listAt, objectAt, type Schema } from './schema-resolver.js';

/** A schema to convert, with what its document says about the kind. */
export interface SchemaSource {
  readonly schema: Schema;
  readonly isCrd: boolean;
  readonly hasStatusSubresource?: boolean;
  /** The kind's name as it appears in the CRD or JSON Schema, such as `HTTPRoute`. */
  readonly name: string;
  readonly plural?: string;
  readonly apiGroup?: string;
  /** Prefix for a name that is reserved or already used. */
  readonly qualifier: string;
  /** The paths that the document suggests indexing. */
  readonly indexes: readonly string[];
  readonly losses: readonly Loss[];
}

export const isCrd = (document: unknown): boolean =>
  objectAt(document)['kind'] === 'CustomResourceDefinition';

export const isJsonSchema = (document: unknown): boolean =>
  isObject(document) &&
  !('apiVersion' in document) &&
  ['$schema', '$ref', 'properties', 'allOf', 'anyOf', 'oneOf'].some((name) => name in document);

/** Returns the items of a list, such as the output of `kubectl get crd`, or else the document. */
export function unwrapList(document: unknown): readonly unknown[] {
  const { kind, items } = objectAt(document);
  if (typeof kind === 'string' && kind.endsWith('List')) return listAt(items);
  return Array.isArray(document) ? document : [document];
}

const textAt = (value: unknown): string | undefined =>
  typeof value === 'string' && value !== '' ? value : undefined;

/** Returns the names by which `--only` selects a CRD: its Kubernetes kind and its full name. */
export function namesOfCrd(document: unknown): readonly string[] {
  const { spec, metadata } = objectAt(document);
  const names = [objectAt(objectAt(spec)['names'])['kind'], objectAt(metadata)['name']];
  return names.flatMap((name) => textAt(name) ?? []);
}

export function jsonSchemaSource(document: unknown, fileName: string | undefined): SchemaSource {
  const schema = objectAt(document);
  const name = textAt(schema['title']) ?? fileName ?? '';
  return { schema, isCrd: false, name, qualifier: 'custom', indexes: [], losses: [] };
}

/** Describes one version of a CRD, by default the version that Kubernetes stores. */
export function crdSource(document: unknown, wantedVersion: string | undefined): SchemaSource {
  const { apiVersion, spec: specValue } = objectAt(document);
  const spec = objectAt(specValue);
  const names = objectAt(spec['names']);
  const name = textAt(names['kind']);
  if (name === undefined) throw new UsageError('the CRD has no spec.names.kind');
  if (apiVersion !== 'apiextensions.k8s.io/v1') {
    throw new UsageError(`the CRD of ${name} must have apiVersion apiextensions.k8s.io/v1`);
  }
  const versions = listAt(spec['versions']).map(objectAt);
  const version =
    wantedVersion === undefined
      ? (versions.find(({ storage }) => storage === true) ?? versions[0])
      : versions.find((each) => each['name'] === wantedVersion);
  if (version === undefined) {
    const known = versions.map((each) => String(each['name'])).join(', ');
    const missing = known === '' ? 'versions' : `version ${wantedVersion}; it has ${known}`;
    throw new UsageError(`the CRD of ${name} has no ${missing}`);
  }
  const schema = objectAt(version['schema'])['openAPIV3Schema'];
  if (!isObject(schema)) {
    throw new UsageError(`version ${String(version['name'])} of ${name} has no openAPIV3Schema`);
  }
  const plural = textAt(names['plural']);
  return {
    schema,
    isCrd: true,
    hasStatusSubresource: objectAt(version['subresources'])['status'] !== undefined,
    name,
    ...(plural !== undefined && { plural }),
    ...(isApiGroup(spec['group']) && { apiGroup: spec['group'] }),
    qualifier: textAt(spec['group'])?.split('.')[0] ?? 'custom',
    indexes: indexPaths(version),
    losses: crdLosses(spec, version, versions),
  };
}

/** Returns the plain paths among a version's selectable fields and printer columns. */
function indexPaths(version: Schema): readonly string[] {
  const paths = [version['selectableFields'], version['additionalPrinterColumns']]
    .flatMap(listAt)
    .map((entry) => String(objectAt(entry)['jsonPath']))
    .filter((path) => /^(\.\w+)+$/.test(path) && !path.startsWith('.metadata.'));
  return [...new Set(paths.map((path) => path.slice(1)))];
}

function crdLosses(spec: Schema, version: Schema, versions: readonly Schema[]): readonly Loss[] {
  const losses: Loss[] = [];
  const add = (reason: string): void => void losses.push({ reason, path: '' });
  const others = versions.filter((each) => each !== version).map(({ name }) => String(name));
  if (others.length > 0) {
    add(`Only version ${String(version['name'])} is converted, not ${others.join(', ')}`);
  }
  if (spec['scope'] === 'Cluster') add('The scope is not Cluster: every record has a namespace');
  const { scale } = objectAt(version['subresources']);
  if (scale !== undefined) add('There is no scale subresource');
  const { properties } = objectAt(objectAt(version['schema'])['openAPIV3Schema']);
  if ('properties' in objectAt(objectAt(properties)['metadata'])) {
    add('The constraints on metadata are not checked');
  }
  return losses;
}
