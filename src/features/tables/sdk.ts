/** Adds `admin.tables` to a client. */
import { type SdkFeature } from '../../app/sdk/sdk-feature.ts'
import { requestAnyBroker } from '../../client/cluster/request-any-broker.ts'
import { TableAdmin } from './client/table-admin.ts'

declare module '../../client/admin/admin.ts' {
  interface Admin {
    /** The Iceberg tables of topics. */
    readonly tables: TableAdmin
  }
}

/** @internal */
export const tables: SdkFeature = {
  adminOf: ({ cluster, timeoutMs }) => ({ tables: new TableAdmin(cluster, timeoutMs) }),
  adminOptions: {
    'tables.list': [0],
    'tables.describe': [1],
  },
  hooksOf: (cluster) => ({
    hasTable: async (topicId, deadline) => {
      const listed = await requestAnyBroker(cluster, 'list-tables', {}, { deadline })
      return listed.tables.some((table) => table.topicId === topicId)
    },
  }),
}
