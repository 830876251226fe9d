import { Reflector } from '@nestjs/core';

/**
 * Marks a controller method that accepts commands, so that the application's guards and
 * interceptors run for it. The argument says where the namespace and command name are found: in the
 * NATS subject or HTTP path (`any`), or in the request body (`leader`).
 */
export const AcceptsCommands = Reflector.createDecorator<'any' | 'leader'>();
