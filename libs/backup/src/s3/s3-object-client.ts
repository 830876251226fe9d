/** The only module that imports the AWS SDK. It is loaded when a backup in S3 is first accessed. */
import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import {
  DeleteObjectCommand,
  GetObjectCommand,
  paginateListObjectsV2,
  PutObjectCommand,
  S3Client,
  S3ServiceException,
} from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import { BackupFault } from '../manifest.js';

/** Maximum size of a backup manifest in S3. Larger objects are rejected. */
const textBytesMax = 64 * 1024 * 1024;
/** A larger file is uploaded in parts. Only the parts in flight are held in memory. */
const partBytesMin = 8 * 1024 * 1024;
const partsInFlightMax = 4;
/** S3's limit on the number of parts of one object. */
const partsMax = 10_000;
/** Number of attempts per request, unless AWS_MAX_ATTEMPTS is set. */
const defaultAttemptsMax = 6;
const connectMsMax = 10_000;
/** An attempt fails if its connection transfers nothing for this long. */
const silenceMsMax = 60_000;

interface ListedObject {
  readonly name: string;
  readonly bytes: number;
  /** Milliseconds since the epoch, by the clock of the store. */
  readonly modifiedAt: number;
}

/**
 * Accesses the objects under `s3://bucket/prefix`, using only calls that every S3-compatible store
 * supports. Transient failures are retried. Any other failure of the store throws `BackupFault`.
 */
export class S3ObjectClient {
  private readonly client = createClient(process.env);

  /** `prefix` is empty or ends with a slash. */
  constructor(
    private readonly bucket: string,
    private readonly prefix: string,
  ) {}

  /** Returns the content of an object as a string, or null if it does not exist. */
  text(name: string): Promise<string | null> {
    return this.read(name, (body, bytes) => {
      if (bytes <= textBytesMax) return text(body);
      throw new BackupFault(
        `${this.addressOf(name)} is too large to be a backup manifest (${bytes} bytes)`,
      );
    });
  }

  /** Streams an object into a file. Returns false if the object does not exist. */
  async download(name: string, path: string): Promise<boolean> {
    const done = await this.read(name, (body) => pipeline(body, createWriteStream(path)));
    return done !== null;
  }

  async writeText(name: string, content: string): Promise<void> {
    await this.client
      .send(new PutObjectCommand({ ...this.keyOf(name), Body: content }))
      .catch(this.failure('write', name));
  }

  /** Streams a file of `bytes` bytes into an object. A failed part is retried on its own. */
  async upload(name: string, path: string, bytes: number): Promise<void> {
    const file = createReadStream(path);
    const upload = new Upload({
      client: this.client,
      params: { ...this.keyOf(name), Body: file },
      partSize: Math.max(partBytesMin, Math.ceil(bytes / partsMax)),
      queueSize: partsInFlightMax,
    });
    await upload
      .done()
      .catch(this.failure('write', name))
      .finally(() => file.destroy());
  }

  async remove(name: string): Promise<void> {
    await this.client
      .send(new DeleteObjectCommand(this.keyOf(name)))
      .catch(nullIfMissing)
      .catch(this.failure('remove', name));
  }

  /** Yields each object whose name starts with `start`. */
  async *list(start: string): AsyncGenerator<ListedObject> {
    const { client, bucket, prefix } = this;
    const pages = paginateListObjectsV2({ client }, { Bucket: bucket, Prefix: prefix + start });
    try {
      for await (const { Contents = [] } of pages) {
        for (const { Key = '', Size = 0, LastModified } of Contents)
          yield { name: Key.slice(prefix.length), bytes: Size, modifiedAt: Number(LastModified) };
      }
    } catch (error) {
      this.failure('list', start)(error);
    }
  }

  /**
   * Passes the body of an object to `consume`, or returns null if the object does not exist. The
   * SDK retries a request only until the response headers arrive, so a body that breaks off is
   * requested again here.
   */
  private async read<Result>(
    name: string,
    consume: (body: Readable, bytes: number) => Promise<Result>,
  ): Promise<Result | null> {
    const attemptsMax = await this.client.config.maxAttempts();
    for (let attempt = 1; ; attempt += 1) {
      const reply = await this.client
        .send(new GetObjectCommand(this.keyOf(name)))
        .catch(nullIfMissing)
        .catch(this.failure('read', name));
      if (reply === null) return null;
      const body = reply.Body as Readable;
      try {
        return await consume(body, reply.ContentLength ?? 0);
      } catch (error) {
        if (!isBrokenConnection(error)) throw error;
        if (attempt >= attemptsMax) this.failure('read', name)(error);
      } finally {
        body.destroy();
      }
    }
  }

  private keyOf(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.bucket, Key: this.prefix + name };
  }

  private addressOf(name: string): string {
    return `s3://${this.bucket}/${this.prefix}${name}`;
  }

  /** Returns a function that rethrows an error of the SDK as a `BackupFault`. */
  private failure(action: string, name: string): (cause: unknown) => never {
    return (cause) => {
      const message = `cannot ${action} ${this.addressOf(name)}: ${describeError(cause)}`;
      throw new BackupFault(message, { code: 'BACKUP_UNREACHABLE', cause });
    };
  }
}

function createClient(env: NodeJS.ProcessEnv): S3Client {
  // On Node 20 the SDK warns about its future releases, which do not affect this pinned version.
  env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
  const endpoint = env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL'];
  const accessKeyId = env['AWS_ACCESS_KEY_ID'];
  const secretAccessKey = env['AWS_SECRET_ACCESS_KEY'];
  const sessionToken = env['AWS_SESSION_TOKEN'];
  const client = new S3Client({
    region: env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || 'us-east-1',
    ...(endpoint && { endpoint, forcePathStyle: true }),
    // Keys in the environment take precedence. The SDK would prefer AWS_PROFILE to them.
    ...(accessKeyId &&
      secretAccessKey && {
        credentials: { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) },
      }),
    ...(!env['AWS_MAX_ATTEMPTS'] && { maxAttempts: defaultAttemptsMax }),
    // Some stores reject the SDK's optional checksum headers. The signature of an upload covers its
    // body, and a download is compared with the checksum in the manifest.
    ...(!env['AWS_REQUEST_CHECKSUM_CALCULATION'] && {
      requestChecksumCalculation: 'WHEN_REQUIRED',
    }),
    ...(!env['AWS_RESPONSE_CHECKSUM_VALIDATION'] && {
      responseChecksumValidation: 'WHEN_REQUIRED',
    }),
    requestHandler: { connectionTimeout: connectMsMax, socketTimeout: silenceMsMax },
  });
  if (env['AWS_REQUEST_CHECKSUM_CALCULATION']?.toUpperCase() !== 'WHEN_SUPPORTED')
    addContentMd5(client);
  return client;
}

/** Adds Content-MD5 to every upload, because a bucket with Object Lock requires a checksum. */
function addContentMd5(client: S3Client): void {
  client.middlewareStack.add(
    (next) => (args) => {
      const { Body } = args.input as { Body?: unknown };
      if (typeof Body !== 'string' && !(Body instanceof Uint8Array)) return next(args);
      const ContentMD5 = createHash('md5').update(Body).digest('base64');
      return next({ ...args, input: { ...args.input, ContentMD5 } });
    },
    { step: 'initialize' },
  );
}

function nullIfMissing(error: unknown): null {
  if (error instanceof S3ServiceException && error.$metadata.httpStatusCode === 404) return null;
  throw error;
}

/** True for the error of a response body that ended early or stalled. */
function isBrokenConnection(error: unknown): boolean {
  const { code, name } = error as NodeJS.ErrnoException;
  return code === 'ECONNRESET' || name === 'TimeoutError';
}

function describeError(error: unknown): string {
  if (error instanceof S3ServiceException)
    return `${error.$metadata.httpStatusCode} ${error.name}: ${error.message}`;
  const { name, message, code = name } = error as NodeJS.ErrnoException;
  if (name !== 'CredentialsProviderError') return message || code;
  return `no credentials were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or provide a profile or a role (${message})`;
}
