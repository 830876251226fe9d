import { Catch, Logger, type ArgumentsHost, type ExceptionFilter } from '@nestjs/common';
import { MetadError, type ErrorCode } from '@metad/contract';
import { throwError } from 'rxjs';

/**
 * Errors in the application's own credentials or code. Their status would wrongly tell the
 * application's caller to log in again, or that a record does not exist.
 */
const INTERNAL_ERRORS: ReadonlySet<ErrorCode> = new Set([
  'UNAUTHENTICATED',
  'FORBIDDEN',
  'UNKNOWN_COMMAND',
  'UNKNOWN_QUERY',
  'UNKNOWN_KIND',
  'CROSS_PARTITION',
]);

/** The part of a response that Express and Fastify have in common. */
interface HttpResponse {
  readonly headersSent?: boolean;
  end?(): void;
  status(code: number): { send(body: object): unknown };
}

/**
 * Answers an HTTP request or a microservice's message that failed with a `MetadError` with the
 * error's code and status. The reply omits the error's details, which can contain records, and the
 * message of a server error, which can name brokers and nodes.
 */
@Catch(MetadError)
export class MetadExceptionFilter implements ExceptionFilter<MetadError> {
  private readonly logger = new Logger(MetadExceptionFilter.name);

  catch(error: MetadError, host: ArgumentsHost): ReturnType<ExceptionFilter['catch']> {
    const type = host.getType();
    if (type !== 'http' && type !== 'rpc') throw error;
    const { code, status, message } = error;
    const body = INTERNAL_ERRORS.has(code)
      ? { statusCode: 500, message: 'Internal server error' }
      : { statusCode: status, code, message: status < 500 ? message : 'Service unavailable' };
    if (body.statusCode >= 500) this.logger.error(`${code}: ${message}`, error.stack);
    if (type === 'rpc') {
      // An `@EventPattern` has no reply that could carry the error, and a filter cannot recognize one.
      if (body.statusCode < 500) this.logger.warn(`${code}: ${message}`);
      return throwError(() => ({ status: 'error', ...body }));
    }
    const response = host.switchToHttp().getResponse<HttpResponse>();
    if (response.headersSent === true) response.end?.();
    else response.status(body.statusCode).send(body);
  }
}
