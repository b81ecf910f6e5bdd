// Each line with a comment must fail to compile, with an error that contains the comment's text.
import { type JobMessage, Subscribe, Work, json, queue, topic } from 'trunkline';

declare const message: JobMessage;
const Jobs = queue('jobs', json(), { tracked: true });
const Events = topic('events', json());

Work(Jobs, { concurency: 3 }); // Did you mean to write 'concurrency'?
Work(Jobs, { batch: { size: 2 }, concurency: 3 }); // Did you mean to write 'concurrency'?
Subscribe(Events, { concurency: 3 }); // Did you mean to write 'concurrency'?
Subscribe(Jobs); // a queue needs @Work
Work(Events); // a topic needs @Subscribe
void message.emit('a line'); // emit needs JobMessage<Item>
