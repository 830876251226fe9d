import { openAsBlob } from 'node:fs';
import { AwsClient } from 'aws4fetch';
import { BackupFault } from '../manifest.js';

/** The environment variables that AWS tools read. */
export type S3Environment = Readonly<Record<string, string | undefined>>;

/** Of one listing; more than that is left for the next. */
const listedMax = 10_000;
/** Nothing of this size is a manifest. */
const textBytesMax = 64 * 1024 * 1024;

/**
 * The objects below `s3://bucket/prefix`, by the few calls that every S3-compatible store has. A
 * call that the store cannot answer now is repeated a few times.
 */
export class S3Objects {
  private readonly client: AwsClient;
  private readonly base: string;
  private readonly prefix: string;

  /** Throws `BackupFault` when the address or the environment lacks something. */
  constructor(
    readonly address: string,
    env: S3Environment,
  ) {
    const [, bucket = '', path = ''] =
      /^s3:\/\/([a-z0-9][a-z0-9.-]+)(?:\/(.*))?$/.exec(address) ?? [];
    if (bucket === '') throw new BackupFault(`${address} is not s3://bucket/prefix`);
    const region = env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || 'us-east-1';
    const endpoint = env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL'] || '';
    this.base =
      endpoint === ''
        ? `https://${bucket}.s3.${region}.amazonaws.com`
        : `${endpoint.replace(/\/+$/, '')}/${bucket}`;
    this.prefix = path.replace(/\/*$/, path === '' ? '' : '/');
    this.client = new AwsClient({
      accessKeyId: given(env, 'AWS_ACCESS_KEY_ID'),
      secretAccessKey: given(env, 'AWS_SECRET_ACCESS_KEY'),
      ...(env['AWS_SESSION_TOKEN'] && { sessionToken: env['AWS_SESSION_TOKEN'] }),
      service: 's3',
      region,
      retries: 5,
    });
  }

  /** Null when there is no such object. */
  async text(name: string): Promise<string | null> {
    const reply = await this.read(name);
    if (reply === null) return null;
    const bytes = Number(reply.headers.get('content-length') ?? 0);
    if (bytes <= textBytesMax) return reply.text();
    throw new BackupFault(`${this.address}/${name} has ${bytes} bytes: it is no manifest`);
  }

  async read(name: string): Promise<Response | null> {
    const reply = await this.client.fetch(this.urlOf(name));
    if (reply.status === 404) return null;
    return this.sound(reply, 'read', name);
  }

  /** The store refuses a body that has another checksum. */
  async write(name: string, body: Blob | string, sha256: string): Promise<void> {
    const headers = { 'X-Amz-Content-Sha256': sha256 };
    const reply = await this.client.fetch(this.urlOf(name), { method: 'PUT', body, headers });
    await this.sound(reply, 'write', name);
  }

  async writeFile(name: string, path: string, sha256: string): Promise<void> {
    await this.write(name, await openAsBlob(path), sha256);
  }

  async remove(name: string): Promise<void> {
    const reply = await this.client.fetch(this.urlOf(name), { method: 'DELETE' });
    if (reply.status !== 404) await this.sound(reply, 'remove', name);
  }

  /** Names of all objects here. */
  async list(): Promise<readonly string[]> {
    const names: string[] = [];
    let from: string | undefined;
    do {
      const query = new URLSearchParams({ 'list-type': '2', prefix: this.prefix });
      if (from !== undefined) query.set('continuation-token', from);
      const reply = await this.client.fetch(`${this.base}/?${query.toString()}`);
      const page = await (await this.sound(reply, 'list', '')).text();
      for (const [, key = ''] of page.matchAll(/<Key>([^<]*)<\/Key>/g)) {
        names.push(key.slice(this.prefix.length));
      }
      from = /<NextContinuationToken>([^<]*)</.exec(page)?.[1];
    } while (from !== undefined && names.length < listedMax);
    return names;
  }

  private urlOf(name: string): string {
    const path = `${this.prefix}${name}`.split('/').map(encodeURIComponent).join('/');
    return `${this.base}/${path}`;
  }

  private async sound(reply: Response, what: string, name: string): Promise<Response> {
    if (reply.ok) return reply;
    const why = /<Code>([^<]*)</.exec(await reply.text())?.[1] ?? reply.statusText;
    const message = `cannot ${what} ${this.address}/${name}: ${reply.status} ${why}`;
    throw new BackupFault(message, { code: 'BACKUP_UNREACHABLE' });
  }
}

function given(env: S3Environment, name: string): string {
  const value = env[name] ?? '';
  if (value !== '') return value;
  throw new BackupFault(`a backup in S3 needs ${name}`, { code: 'BACKUP_UNREACHABLE' });
}
