import { IncomingMessage, ServerResponse, type ServerOptions } from 'node:http';
import { ExpressAdapter } from '@nestjs/platform-express';
import type { Express, Request, Response } from 'express';
import { PreEncodedJsonReply } from '@metad/contract/requests';
import { sendJson } from './http-answer.js';

type MessageClasses = Pick<ServerOptions, 'IncomingMessage' | 'ServerResponse'>;

/** An Express adapter that avoids the two largest costs of Express for a request to the API. */
export class LeanExpressAdapter extends ExpressAdapter {
  /** A subclass passes these options to each server that it creates. */
  protected readonly messageClasses = createMessageClasses(this.getInstance<Express>());

  /** Sends an encoded reply as it is. Express would parse it and encode it again. */
  override reply(response: Response, body: unknown, statusCode?: number): unknown {
    if (!(body instanceof PreEncodedJsonReply)) return super.reply(response, body, statusCode);
    return sendJson(response, body.text, statusCode);
  }
}

/**
 * Express sets the prototype of each request and response to `app.request` or `app.response`. After such
 * a change, V8 can no longer optimize any code that handles the object, including Node's own. The
 * instances of these classes have those prototypes from the start, so Express changes nothing.
 */
function createMessageClasses(app: Express): MessageClasses {
  class ExpressRequest extends IncomingMessage {}
  class ExpressResponse<Message extends IncomingMessage> extends ServerResponse<Message> {}
  app.request = Object.setPrototypeOf(ExpressRequest.prototype, app.request) as Request;
  app.response = Object.setPrototypeOf(ExpressResponse.prototype, app.response) as Response;
  return { IncomingMessage: ExpressRequest, ServerResponse: ExpressResponse };
}
