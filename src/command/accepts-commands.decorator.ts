import { Reflector } from '@nestjs/core';

/**
 * Marks a controller method that accepts commands, so that the `guards` and `interceptors` of
 * `serve()` apply to it. With `any`, the subject or path names the namespace and the command; with
 * `leader`, the body does.
 */
export const AcceptsCommands = Reflector.createDecorator<'any' | 'leader'>();
