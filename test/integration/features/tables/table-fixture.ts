/** The fixture for Iceberg tables: a simulated cluster with a warehouse, whose tables hold real Parquet files. */
import { present } from '../../../../src/base/assert.ts'
import {
  type TableAction,
  type TableDescription,
} from '../../../../src/features/tables/core/api/tables.ts'
import { currentSchema } from '../../../../src/features/tables/core/table/table-metadata.ts'
import { inlineTableEncoder } from '../../../../src/features/tables/host/inline-encoder.ts'
import { deadlineOf } from '../../../../src/client/cluster/deadline.ts'
import { requestAnyBroker } from '../../../../src/client/cluster/request-any-broker.ts'
import { type Apis } from '../../../../src/protocol/core/api/apis.ts'
import { type TableApi } from '../../../../src/features/tables/core/api/tables.ts'
import { simCompressor } from '../../../../src/testkit/sim/runtime/sim-compressor.ts'
import { StoredTableView } from '../../../sim/scenarios/tables/stored-table.ts'
import { onCluster } from '../../client/cluster-fixture.ts'
import { storeSettings, TieredFixture } from '../tiered-storage/tiered/tiered-fixture.ts'

export { numbers } from '../tiered-storage/tiered/tiered-fixture.ts'

const encoder = inlineTableEncoder(simCompressor())

export async function withTables(
  nodeCount: number,
  work: (fixture: TableFixture) => Promise<void>,
  settings: Readonly<Record<string, string>> = {},
): Promise<void> {
  await onCluster(nodeCount, async (fixture) => work(tableFixture(new TieredFixture(fixture))), {
    settings: { ...storeSettings, 'iceberg.file.delete.delay.ms': '2000', ...settings },
    ports: { tableEncoder: encoder },
    wallSkewMsMax: 0,
  })
}

export type TableFixture = TieredFixture & ReturnType<typeof tableMethods>

/** Adds methods that refer to topic `t`, unless another is given. */
export function tableFixture(base: TieredFixture): TableFixture {
  return Object.assign(base, tableMethods(base))
}

function tableMethods(base: TieredFixture) {
  const tables = {
    /** `assignments` has the replicas of each partition. */
    async createTable(
      assignments: readonly (readonly number[])[],
      config: Readonly<Record<string, string>> = {},
      name = 't',
    ): Promise<void> {
      await base.admin.createTopic(name, {
        assignments,
        config: { 'sluice.iceberg.mode': 'string', ...config },
      })
    },

    async request<A extends TableApi>(
      api: A,
      request: Apis[A]['request'],
      timeoutMs = 30_000,
    ): Promise<Apis[A]['response']> {
      const cluster = base.client.connection()
      return requestAnyBroker(cluster, api, request, {
        deadline: deadlineOf(cluster.ports.clock, {}, timeoutMs),
      })
    },

    async act(action: TableAction, name = 't', timeoutMs?: number): Promise<boolean> {
      return (await tables.request('alter-table', { name, action }, timeoutMs)).isChanged
    },

    async describe(name = 't'): Promise<TableDescription> {
      return present((await tables.request('describe-tables', { name })).tables[0], 'a table')
    },

    table(topic = 't'): StoredTableView {
      const tables = StoredTableView.all(base.store.objects)
      return present(
        tables.findLast(({ metadata }) => metadata.topic === topic),
        `table ${topic}`,
      )
    },

    /** The rows by column name, in the order of partitions and offsets. */
    async rows(topic = 't'): Promise<readonly Record<string, unknown>[]> {
      const table = tables.table(topic)
      const names = currentSchema(table.metadata).fields.map(({ name }) => name)
      return (await table.rows(encoder))
        .toSorted((a, b) =>
          a[0] === b[0] ? Number(a[1]) - Number(b[1]) : Number(a[0]) - Number(b[0]),
        )
        .map((row) => Object.fromEntries(names.map((name, at) => [name, row[at]])))
    },

    /** Flushes the table, and returns its values. */
    async flushed(topic = 't'): Promise<readonly (string | undefined)[]> {
      await tables.act('flush', topic)
      return tables.stored(topic)
    },

    async stored(topic = 't'): Promise<readonly (string | undefined)[]> {
      return (await tables.rows(topic)).map(({ value }) => (value as string | null)?.trim())
    },
  }
  return tables
}
