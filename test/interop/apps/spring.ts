/** Spring for Apache Kafka with container transactions and retry topics: see `SpringOrders.java`. */
import { type Application, customerOf, prepareTopics } from './application.ts'
import { assertPrinted, startJvm } from './jvm.ts'

/** The topic from which a customer's orders are finally handled, if it is not `accepted`. */
const finalTopics: Readonly<Record<string, string>> = {
  'customer-3': 'accepted-retry-0',
  'customer-5': 'accepted-retry-1',
  'customer-7': 'accepted-dlt',
}

export const spring: Application = {
  name: 'spring',
  outputTopics: ['accepted', 'receipts'],
  prepare: async ({ client }) => prepareTopics(client, ['accepted', 'receipts']),
  start: async (environment) =>
    startJvm(environment, {
      libraries: ['org.springframework.boot:spring-boot-starter-kafka:4.2.0'],
      mainClass: 'SpringOrders',
      args: [
        `--spring.kafka.bootstrap-servers=${environment.bootstrap}`,
        '--spring.kafka.producer.transaction-id-prefix=orders-',
        '--spring.kafka.consumer.isolation-level=read_committed',
        '--spring.kafka.consumer.auto-offset-reset=earliest',
        '--logging.level.root=warn',
      ],
    }),
  expected: (order) => {
    const key = customerOf(order)
    return [
      { topic: 'accepted', key, value: String(order) },
      { topic: 'receipts', key, value: `${order} ${finalTopics[key] ?? 'accepted'}` },
    ]
  },
  verify: async (environment) => assertPrinted(environment, 'rolling back order 150'),
}
