/** Spark Structured Streaming from topic to topic: see `SparkPrices.java`. */
import { type Application, customerOf, prepareTopics } from './application.ts'
import { assertPrinted, startJvm } from './jvm.ts'

const libraries = [
  'org.apache.spark:spark-sql_2.13:4.3.0',
  'org.apache.spark:spark-sql-kafka-0-10_2.13:4.3.0',
]

export const spark: Application = {
  name: 'spark',
  outputTopics: ['prices'],
  prepare: async ({ client }) => prepareTopics(client, ['prices']),
  start: async (environment) =>
    startJvm(environment, {
      libraries,
      mainClass: 'SparkPrices',
      args: [environment.bootstrap, environment.dir],
      opens: ['java.lang', 'java.lang.invoke', 'java.nio', 'java.util', 'sun.nio.ch'],
    }),
  expected: (order) => [
    { topic: 'prices', key: customerOf(order), value: `${order} ${order * 3}` },
  ],
  verify: async (environment) => assertPrinted(environment, 'resuming from the checkpoint'),
}
