/**
 * Debezium's PostgreSQL connector in a distributed Connect worker, with exactly-once source support. Each customer has
 * one row. The first orders are in the snapshot, and later ones update the row, or delete and insert it.
 */
import assert from 'node:assert/strict'
import { mkdir, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { until } from '../../chaos/until.ts'
import { freePort } from '../../processes/free-port.ts'
import { mavenJars } from '../maven.ts'
import { type Application, customerCount, customerOf, type Environment } from './application.ts'
import { log4j, startJvm } from './jvm.ts'
import { startPostgres } from './postgres.ts'

const workerLibraries = [
  'org.apache.kafka:connect-runtime:4.4.0',
  'org.apache.kafka:connect-json:4.4.0',
  log4j,
]
const connectorLibraries = ['io.debezium:debezium-connector-postgres:3.7.1.Final']
const topic = 'shop.public.last_orders'
const table = `CREATE TABLE last_orders (
  customer text PRIMARY KEY, id integer, price numeric(12, 2), due date, placed timestamp(6))`
const startMs = Date.UTC(2024, 0, 1)
const dayMs = 86_400_000

function operationOf(order: number): 'snapshot' | 'replace' | 'update' {
  if (order < customerCount) return 'snapshot'
  return order % 7 === 0 ? 'replace' : 'update'
}

function statementOf(order: number): string {
  const customer = `'${customerOf(order)}'`
  const placed = `timestamp '2024-01-01' + interval '${order}.000001 seconds'`
  const values = `${order}, ${order}.05, date '2024-01-01' + ${order}, ${placed}`
  if (operationOf(order) === 'update')
    return `UPDATE last_orders SET (id, price, due, placed) = (${values}) WHERE customer = ${customer};`
  return `BEGIN; DELETE FROM last_orders WHERE customer = ${customer};
    INSERT INTO last_orders VALUES (${customer}, ${values}); COMMIT;`
}

/** The values of an order's change events. Debezium gives a date in days and a timestamp in microseconds. */
function eventsOf(order: number): readonly (string | undefined)[] {
  const row = {
    customer: customerOf(order),
    id: order,
    price: `${order}.05`,
    due: startMs / dayMs + order,
    placed: (startMs + order * 1000) * 1000 + 1,
  }
  return {
    snapshot: [eventOf({ op: 'r', after: row })],
    update: [eventOf({ op: 'u', after: row })],
    replace: [eventOf({ op: 'd', after: null }), undefined, eventOf({ op: 'c', after: row })],
  }[operationOf(order)]
}

interface ChangeEvent {
  readonly op: string
  readonly after: unknown
}

function eventOf({ op, after }: ChangeEvent): string {
  return JSON.stringify({ op, after })
}

/** Returns the URL of the worker's REST API. */
export async function startWorker(
  environment: Pick<Environment, 'dir' | 'bootstrap' | 'spawn'>,
  replicationFactor = 3,
  jvmOptions?: readonly string[],
): Promise<string> {
  const { dir, bootstrap } = environment
  const plugins = join(dir, 'plugins')
  await mkdir(plugins)
  await symlink(await mavenJars(connectorLibraries), join(plugins, 'debezium'))
  const url = `http://127.0.0.1:${await freePort()}`
  const file = join(dir, 'worker.properties')
  const properties = [
    `bootstrap.servers=${bootstrap}`,
    `listeners=${url}`,
    'group.id=connect',
    'exactly.once.source.support=enabled',
    // An admin client's offset lookup that is routed to a dead leader waits for this timeout before it is retried.
    'admin.default.api.timeout.ms=15000',
    'admin.request.timeout.ms=15000',
    `plugin.path=${plugins}`,
    'plugin.discovery=service_load',
    ...['config', 'offset', 'status'].flatMap((name) => [
      `${name}.storage.topic=connect-${name}`,
      `${name}.storage.replication.factor=${replicationFactor}`,
    ]),
    ...['key', 'value'].flatMap((part) => [
      `${part}.converter=org.apache.kafka.connect.json.JsonConverter`,
      `${part}.converter.schemas.enable=false`,
    ]),
  ]
  await writeFile(file, properties.join('\n'))
  const mainClass = 'org.apache.kafka.connect.cli.ConnectDistributed'
  await startJvm(environment, { libraries: workerLibraries, mainClass, args: [file], jvmOptions })
  return url
}

export async function createConnector(
  url: string,
  databasePort: number,
  overrides: object = {},
): Promise<void> {
  const config = {
    'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
    'database.hostname': '127.0.0.1',
    'database.port': databasePort,
    'database.user': 'postgres',
    'database.dbname': 'postgres',
    'plugin.name': 'pgoutput',
    'topic.prefix': 'shop',
    'decimal.handling.mode': 'string',
    'exactly.once.support': 'required',
    'topic.creation.default.partitions': 3,
    'topic.creation.default.replication.factor': 3,
    ...overrides,
  }
  await until('the Connect worker is ready', 300_000, async () => {
    const health = await fetch(`${url}/health`).catch(() => undefined)
    return health?.ok === true || undefined
  })
  const response = await fetch(`${url}/connectors/shop/config`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(config),
  })
  assert.ok(response.ok, `Connect rejected the connector: ${await response.text()}`)
}

export function debezium(): Application {
  let databasePort = 0
  return {
    name: 'debezium',
    outputTopics: [topic],
    prepare: async (environment) => {
      const postgres = await startPostgres(environment)
      databasePort = postgres.port
      await postgres.execute(table)
      return async (orders) => postgres.execute(orders.map(statementOf).join('\n'))
    },
    start: async (environment) => createConnector(await startWorker(environment), databasePort),
    expected: (order) => {
      const key = JSON.stringify({ customer: customerOf(order) })
      return eventsOf(order).map((value) => ({ topic, key, value }))
    },
    normalize: (value) => eventOf(JSON.parse(value) as ChangeEvent),
  }
}
