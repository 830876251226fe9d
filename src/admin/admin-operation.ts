import { SetMetadata } from '@nestjs/common';
import { MetadataScanner, Reflector } from '@nestjs/core';
import { z } from 'zod';
import type { AdminReply } from '@metad/contract';
import type { AdminCaller } from './admin-router.js';

/**
 * The name of an admin operation, `<noun>.<verb>`, which ends the subject
 * `metad.v1.admin.<node>.<noun>.<verb>`.
 */
type OperationName = `${string}.${string}`;

interface OperationMetadata {
  readonly name: OperationName;
  /** Validates the request body. */
  readonly schema: z.ZodType;
  /** True if the operation changes something. Each call is then audited. */
  readonly changes: boolean;
  /** True if the operation is read-only but still requires the operator role. */
  readonly isPrivate: boolean;
  /** True if only other nodes may call the operation, which is then not part of the public API. */
  readonly isPeerOnly?: boolean;
}

/** An administrative operation, bound to the provider that implements it. */
export interface AdminOperation extends OperationMetadata {
  /**
   * Runs the admin operation. The caller must already have validated and parsed `body` with the
   * operation's `schema`.
   */
  handle(body: unknown, caller: AdminCaller): unknown;
}

/**
 * A method decorator that compiles only if the method accepts the output of the schema and returns
 * the reply that the contract declares.
 */
type OperationDecorator<Body, Reply = unknown> = <
  Method extends (body: Body, caller: AdminCaller) => Reply | Promise<Reply>,
>(
  target: object,
  key: string,
  descriptor: TypedPropertyDescriptor<Method>,
) => void;

const OPERATION = Symbol('AdminOperation');

/** The schema of an operation that takes no arguments. */
export const EMPTY_BODY_SCHEMA = z.strictObject({});

/**
 * Marks a provider's method as a read-only administrative operation, which is not audited. Callers
 * with the reader role may call the operation unless `isPrivate` is set.
 */
export function ReadOnlyAdminOperation<Name extends OperationName, Body>(
  name: Name,
  schema: z.ZodType<Body>,
  { isPrivate = false }: { readonly isPrivate?: boolean } = {},
): OperationDecorator<Body, AdminReply<Name>> {
  const metadata: OperationMetadata = { name, schema, changes: false, isPrivate };
  return SetMetadata(OPERATION, metadata);
}

/**
 * Marks a provider's method as an administrative operation that only operators may call and that is
 * audited.
 */
export function MutatingAdminOperation<Name extends OperationName, Body>(
  name: Name,
  schema: z.ZodType<Body>,
): OperationDecorator<Body, AdminReply<Name>> {
  const metadata: OperationMetadata = { name, schema, changes: true, isPrivate: false };
  return SetMetadata(OPERATION, metadata);
}

/**
 * Marks a provider's method as an operation that only other nodes may call, on the subject
 * `metad.v1.p.<node>.<noun>.<verb>`. The operation is not audited and is not listed in the API.
 */
export function PeerOperation<Body>(
  name: OperationName,
  schema: z.ZodType<Body>,
): OperationDecorator<Body> {
  const metadata: OperationMetadata = {
    name,
    schema,
    changes: false,
    isPrivate: true,
    isPeerOnly: true,
  };
  return SetMetadata(OPERATION, metadata);
}

/** Returns the operations that the decorated methods of `provider` implement. */
export function findAdminOperations(provider: object): AdminOperation[] {
  const reflector = new Reflector();
  const prototype = Object.getPrototypeOf(provider) as Record<string, AdminOperation['handle']>;
  return new MetadataScanner().getAllMethodNames(prototype).flatMap((key) => {
    const method = prototype[key] as AdminOperation['handle'];
    const metadata = reflector.get<OperationMetadata | undefined>(OPERATION, method);
    return metadata === undefined ? [] : [{ ...metadata, handle: method.bind(provider) }];
  });
}
