// Values whose types are inferred. With `declaration: true`, the compiler must be able to write each of those types.
import { type Bus, allKinds, call, cron, json, queue, topic, topicPattern } from 'trunkline';

const text = json<string>();
export const Orders = topic('orders', text);
export const Placed = Orders.eventKind('placed', text);
export const Prices = topic('prices', json<number>(), { compact: true, tombstones: true });
export const AllOrders = topicPattern(/^orders/, text);
export const Mail = queue('mail', text);
export const Media = queue('media', text, { tracked: true, result: json<number>(), output: text });
export const Resize = Media.jobKind('resize', text);
export const Crop = Media.jobKind('crop', text, { result: text });
export const AllMedia = allKinds(Media);
export const Quote = call('quote', { request: text, reply: text });
export const Rows = call.stream('rows', { request: text, item: text });
export const Store = call.upload('store', { request: text, part: text, reply: text });

export const results = (bus: Bus) => ({
  enqueued: [bus.enqueue(Mail, 'a'), bus.enqueue(Media, 'a'), bus.enqueue(Resize, 'a')] as const,
  jobs: [bus.job(Media, 'a'), bus.job(Resize, 'a'), bus.job(Crop, 'a')] as const,
  result: bus.job(Resize, 'a').result(),
  status: bus.job(Resize, 'a').status(),
  updates: bus.job(Resize, 'a').watch(),
  all: bus.jobs(Media),
  page: bus.jobs(Media).list(),
  counts: bus.jobs(Media).counts(),
  set: bus.jobSet(Media, 'a'),
  tenant: bus.tenant(Media, 'a'),
  schedules: bus.schedules(Media),
  backlog: bus.backlog(Media),
  gathered: bus.gather(Quote, 'a'),
  items: bus.requestStream(Rows, 'a'),
  history: bus.history(Orders),
  table: bus.table(Prices),
  handler: bus.schedule('report', cron('0 3 * * *'), () => {}),
  letters: bus.deadLetters('mail.workers'),
  listed: bus.deadLetters('mail.workers').list(),
  redriven: bus.deadLetters('mail.workers').redrive(),
  group: bus.group(Orders),
  limits: bus.group(Orders).getLimits(),
  plan: bus.plan(),
  health: bus.health(),
  metrics: bus.metrics(),
});
