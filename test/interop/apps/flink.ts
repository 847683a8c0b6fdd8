/** Flink with exactly-once sinks: see `FlinkTotals.java`. */
import { type Application, customerOf, prepareTopics, runningTotal } from './application.ts'
import { assertPrinted, log4j, startJvm } from './jvm.ts'

const libraries = [
  'org.apache.flink:flink-clients:2.2.1',
  'org.apache.flink:flink-streaming-java:2.2.1',
  'org.apache.flink:flink-connector-base:2.2.1',
  'org.apache.flink:flink-connector-kafka:5.0.0-2.2',
  log4j,
]
/** One topic for each of the sink's transaction naming strategies. */
const outputTopics = ['totals-incrementing', 'totals-pooling']

export const flink: Application = {
  name: 'flink',
  outputTopics,
  prepare: async ({ client }) => prepareTopics(client, outputTopics),
  start: async (environment) =>
    startJvm(environment, {
      libraries,
      mainClass: 'FlinkTotals',
      args: [environment.bootstrap, environment.dir],
      opens: ['java.util', 'java.lang'],
    }),
  expected: (order) =>
    outputTopics.map((topic) => ({
      topic,
      key: customerOf(order),
      value: `${order} ${runningTotal(order)}`,
    })),
  verify: async (environment) => assertPrinted(environment, 'failing at order 150'),
}
