/**
 * What the harness needs to know about an application. The input is a sequence of orders, numbered from 0, that cycles
 * through a few customers. Output records are keyed by customer, so their order within a key is determined.
 */
import { type Client, serde } from '../../../src/app/sdk/index.ts'

export const customerCount = 10

export function customerOf(order: number): string {
  return `customer-${order % customerCount}`
}

/** A committed output record. A tombstone has no value. */
export interface OutputRecord {
  readonly topic: string
  readonly key: string
  readonly value: string | undefined
}

/** The surroundings of one run. The harness stops the processes and removes the directory afterwards. */
export interface Environment {
  readonly client: Client
  readonly bootstrap: string
  readonly dir: string
  /** Starts a process that has to keep running. Its output goes to `NAME.log` in `dir`. */
  readonly spawn: (name: string, command: readonly string[], options?: ProcessOptions) => void
}

export interface ProcessOptions {
  readonly user?: { readonly uid: number; readonly gid: number }
  /** Default: SIGKILL. */
  readonly stopSignal?: NodeJS.Signals
}

/** The sum of the numbers of a customer's orders, up to and including this one. */
export function runningTotal(order: number): number {
  const count = Math.floor(order / customerCount) + 1
  return (count * ((order % customerCount) + order)) / 2
}

/** Writes orders to the application's input, and resolves when they are acknowledged. */
export type Feed = (orders: readonly number[]) => Promise<void>

export interface Application {
  readonly name: string
  readonly outputTopics: readonly string[]
  /** Creates what the application reads from. The first order of each customer is fed before `start`. */
  readonly prepare: (environment: Environment) => Promise<Feed>
  readonly start: (environment: Environment) => Promise<void>
  /** The records that one order must cause, in order. */
  readonly expected: (order: number) => readonly OutputRecord[]
  /** Removes the parts of an output value that differ between runs. */
  readonly normalize?: (value: string) => string
  /** Further assertions, made after the output has been compared and while the application is still running. */
  readonly verify?: (environment: Environment) => Promise<void>
}

/** Creates the topic `orders` and the given topics. The feed writes each order's number, keyed by its customer. */
export async function prepareTopics(client: Client, topics: readonly string[]): Promise<Feed> {
  for (const topic of ['orders', ...topics])
    await client.admin.createTopic(topic, { partitions: 3, replicationFactor: 3 })
  const input = client.topic('orders', { key: serde.string, value: serde.string })
  const producer = client.producer()
  return async (orders) => {
    await Promise.all(
      orders.map(async (order) =>
        producer.send(input, { key: customerOf(order), value: String(order) }),
      ),
    )
  }
}
