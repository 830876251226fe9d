import { isObject } from '@metad/foundation';
import { Ajv } from 'ajv';

/** A request and its reply. `route` is the path after `/api/v1/`. */
export interface Exchange {
  readonly route: string;
  readonly request: unknown;
  readonly reply: Readonly<Record<string, unknown>>;
}

const JSON_SCHEMA = 'content/application~1json/schema';
const FORMATS = {
  int64: true,
  uuid: /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i,
  'date-time': /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/i,
} as const;

/** Validates requests and replies against an OpenAPI document, as a generated client reads it. */
export class OpenApiValidator {
  private readonly ajv = new Ajv({ strict: false, allErrors: true, formats: FORMATS });
  private readonly paths: readonly string[];

  constructor(documentJson: string) {
    const document = JSON.parse(documentJson, asGeneratorsRead) as { readonly paths: object };
    this.paths = Object.keys(document.paths);
    this.ajv.addSchema(document, 'api');
  }

  /** Describes each difference from the document. A request that is malformed may differ. */
  mismatches({ route, request, reply }: Exchange): string[] {
    const error = reply['error'] as { readonly status: number } | undefined;
    const path = this.paths.find((template) =>
      new RegExp(`^${template.replaceAll(/\{\w+\}/g, '[^/]+')}$`).test(`/api/v1/${route}`),
    );
    if (path === undefined && error === undefined) return [`${route} is not described`];
    const operation = `paths/${path?.replaceAll('/', '~1')}/post`;
    const response = error
      ? `components/responses/Error${error.status}`
      : `${operation}/responses/200`;
    const isWellFormed = path !== undefined && error?.status !== 400 && error?.status !== 413;
    return [
      ...(isWellFormed ? this.check(`${path} request`, `${operation}/requestBody`, request) : []),
      ...this.check(`${path ?? route} reply`, response, reply),
    ];
  }

  private check(label: string, pointer: string, value: unknown): string[] {
    const validate = this.ajv.getSchema(`api#/${pointer}/${JSON_SCHEMA}`);
    if (validate === undefined) return [`${label} has no schema`];
    if (validate(JSON.parse(JSON.stringify(value))) === true) return [];
    return (validate.errors ?? []).map(
      ({ instancePath, message, params }) =>
        `${label}${instancePath.replaceAll(/\/\d+/g, '[]')} ${message} ${JSON.stringify(params)}`,
    );
  }
}

/**
 * Converts a schema to the JSON Schema of its generated type. That type has only the declared
 * properties, and `nullable` adds null to it whatever the other keywords say.
 */
function asGeneratorsRead(_name: string, value: unknown): unknown {
  if (!isObject(value)) return value;
  const closed = value['type'] === 'object' ? { additionalProperties: false, ...value } : value;
  const { nullable, ...schema }: Record<string, unknown> = closed;
  return nullable === true ? { if: { type: 'null' }, else: schema } : closed;
}
