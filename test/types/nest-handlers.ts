// Handlers of the wrong type must not compile. compile.spec.ts checks this file; nothing in it runs.
import { type Message, Payload, Respond, Subscribe, type UploadMessage, Work } from 'trunkline';
import { call, json, queue, topic } from 'trunkline';

const Placed = topic('placed', json<{ id: number }>());
const Job = queue('job', json<{ to: string }>());
const Count = call('count', { request: json<string>(), reply: json<number>() });
const Rows = call.stream('rows', { request: json<string>(), item: json<number>() });
const Import = call.upload('import', { request: json<string>(), part: json<number>(), reply: json<number>() });

export class ValidHandlers {
  @Subscribe(Placed)
  placed(_event: { id: number }, _message: Message): void {}

  @Subscribe(Placed, { broadcast: true })
  placedToo(@Payload() _event: { id: number }, _key: string): void {}

  @Work(Job)
  async job(_job: { to: string }): Promise<void> {}

  @Work(Job, { batch: { size: 10 } })
  async jobs(_jobs: { to: string }[], _messages: Message[]): Promise<void> {}

  @Respond(Count)
  ask(request: string): number {
    return request.length;
  }

  @Respond(Rows)
  async *rows(_request: string): AsyncGenerator<number> {
    yield 1;
  }

  @Respond(Import)
  async import(_name: string, { parts }: UploadMessage<number>): Promise<number> {
    let sum = 0;
    for await (const part of parts) sum += part;
    return sum;
  }
}

export class InvalidHandlers {
  // @ts-expect-error: the event is an object
  @Subscribe(Placed)
  placed(_event: number): void {}

  // @ts-expect-error: the job has different fields
  @Work(Job)
  job(_job: { from: string }): void {}

  // @ts-expect-error: a batch is an array
  @Work(Job, { batch: { size: 10 } })
  batch(_job: { to: string }): void {}

  // @ts-expect-error: a worker returns nothing
  @Work(Job)
  async returns(_job: { to: string }): Promise<number> {
    return 1;
  }

  // @ts-expect-error: the reply is a number
  @Respond(Count)
  ask(_request: string): string {
    return '';
  }

  // @ts-expect-error: the request is a string
  @Respond(Count)
  request(_request: number): number {
    return 1;
  }

  // @ts-expect-error: a streaming call needs a generator
  @Respond(Rows)
  rows(_request: string): number {
    return 1;
  }

  // @ts-expect-error: the parts are numbers
  @Respond(Import)
  import(_name: string, _message: UploadMessage<string>): number {
    return 1;
  }

  // @ts-expect-error: @Subscribe needs a topic, not a queue
  @Subscribe(Job)
  queue(_job: { to: string }): void {}
}
