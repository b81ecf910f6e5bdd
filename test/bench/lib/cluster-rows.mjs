// Report rows that compare a result with a fixed limit and with Apache Kafka's result from the same run.
export const PEER = 'Apache Kafka';

/** `kafka` is undefined if Apache Kafka is not installed. `limit` is an absolute goal; `kafkaGoal` is a ratio. */
export function addLimitRows(report, { limit, kafka, kafkaGoal, ...row }) {
  if (limit !== undefined) report.add({ ...row, yardstickName: 'limit', yardstick: limit, goal: { atMost: 1 } });
  report.add({ ...row, yardstickName: PEER, yardstick: kafka, goal: kafkaGoal });
}
