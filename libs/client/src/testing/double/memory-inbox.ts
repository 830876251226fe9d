import type { NatsSubscription, WireConnection } from '@metad/wire';

/** Number of messages after which a watch waits for its consumer's acknowledgement. */
const windowMessages = 1_024;
const noRespondersCode = 503;

/** Sends one watch's messages with flow control, so that a snapshot fits the client's buffer. */
export class MemoryInbox {
  private readonly waiting: object[] = [];
  private readonly replySubject: string;
  private readonly subscription: NatsSubscription;
  private room = windowMessages;

  /** `onGone` is called if a request for a report or an acknowledgement finds no consumer. */
  constructor(
    private readonly connection: WireConnection,
    private readonly subject: string,
    onGone: () => void,
  ) {
    this.replySubject = `acknowledge.${subject}`;
    this.subscription = connection.subscribe(this.replySubject, {
      callback: (_error, { headers }) => {
        if (headers?.code === noRespondersCode) return onGone();
        this.room = windowMessages;
        let sent = 0;
        while (this.room > 0 && sent < this.waiting.length)
          this.send(this.waiting[sent++] as object);
        this.waiting.splice(0, sent);
      },
    });
  }

  send(message: object): void {
    if (this.room === 0) return void this.waiting.push(message);
    // A request for a report ends the window, so that it reveals a consumer that is gone.
    this.room = 'report' in message ? 0 : this.room - 1;
    const options = this.room === 0 ? { reply: this.replySubject } : {};
    if (this.connection.isClosed()) return;
    this.connection.publish(this.subject, JSON.stringify(message), options);
  }

  close(): void {
    this.subscription.unsubscribe();
  }
}
