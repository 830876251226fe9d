import { Injectable } from '@nestjs/common';
import {
  INVALID_NAME_MESSAGE,
  NAME_PATTERN,
  type ReaderForgetReply,
  type ReaderForgetRequest,
  type ReaderListReply,
  type ReaderListRequest,
} from '@metad/contract';
import { readerIdentitySchema, readerWaitSchema } from '@metad/contract/requests';
import { MODEL_KIND, NamedReaders } from '@metad/state-machine';
import { z } from 'zod';
import {
  MutatingAdminOperation,
  PeerOperation,
  ReadOnlyAdminOperation,
} from '../../admin/admin-operation.js';

const name = z.string().regex(NAME_PATTERN, INVALID_NAME_MESSAGE);
const scope = { namespace: name, kind: name };
const listBody = z.strictObject(scope).partial();
const forgetBody = z.strictObject({
  namespace: name,
  reader: name,
  instance: z.string().min(1).max(128).optional(),
});
const reader = readerIdentitySchema.extend({
  kind: name.or(z.literal(MODEL_KIND)),
  modelVersion: z.int().optional(),
  over: z.literal('_all').optional(),
});
const registerBody = z.strictObject({
  namespace: name,
  register: z.array(reader),
  unregister: z.array(reader.pick({ kind: true, id: true })),
});
const checkBody = readerWaitSchema.omit({ wait: true, filter: true }).extend(scope);
const surveyBody = z.strictObject({ ...scope, position: z.string().nullable() });

/** The administrative operations on named readers, and the calls between nodes. */
@Injectable()
export class ReaderOperations {
  constructor(private readonly readers: NamedReaders) {}

  /** The list is private because a tenant must not learn the names of other tenants. */
  @ReadOnlyAdminOperation('reader.list', listBody, { isPrivate: true })
  list(body: ReaderListRequest): Promise<ReaderListReply> {
    return this.readers.list(body);
  }

  @MutatingAdminOperation('reader.forget', forgetBody)
  forget(body: ReaderForgetRequest): Promise<ReaderForgetReply> {
    return this.readers.forget(body);
  }

  @PeerOperation('reader.register', registerBody)
  register(body: z.infer<typeof registerBody>): Promise<object> {
    return this.readers.handlers.register(body);
  }

  @PeerOperation('reader.remove', forgetBody)
  remove(body: ReaderForgetRequest): Promise<object> {
    return this.readers.handlers.remove(body);
  }

  @PeerOperation('reader.check', checkBody)
  check(body: z.infer<typeof checkBody>): Promise<object> {
    return this.readers.handlers.check(body);
  }

  @PeerOperation('reader.survey', surveyBody)
  survey(body: z.infer<typeof surveyBody>): Promise<object> {
    return this.readers.handlers.survey(body);
  }

  @PeerOperation('reader.led', listBody)
  listLed(body: ReaderListRequest): Promise<object> {
    return this.readers.handlers.led(body);
  }
}
