/** Kafka Streams with exactly-once semantics, under either group protocol: see `StreamsTotals.java`. */
import assert from 'node:assert/strict'
import { type Application, customerOf, prepareTopics, runningTotal } from './application.ts'
import { assertPrinted, log4j, startJvm } from './jvm.ts'

export function kafkaStreams(protocol: 'classic' | 'streams'): Application {
  return {
    name: protocol === 'classic' ? 'streams-classic' : 'streams-protocol',
    outputTopics: ['totals'],
    prepare: async ({ client }) => prepareTopics(client, ['totals']),
    start: async (environment) =>
      startJvm(environment, {
        libraries: ['org.apache.kafka:kafka-streams:4.4.0', log4j],
        mainClass: 'StreamsTotals',
        args: [environment.bootstrap, environment.dir, protocol],
      }),
    expected: (order) => [
      {
        topic: 'totals',
        key: customerOf(order).toUpperCase(),
        value: `${order} ${runningTotal(order)}`,
      },
    ],
    verify: async (environment) => {
      await assertPrinted(environment, 'failing at order 150')
      const { type } = await environment.client.admin.groups.describe('totals')
      assert.equal(type, protocol)
    },
  }
}
