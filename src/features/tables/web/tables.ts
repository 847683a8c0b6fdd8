/** The endpoints for Iceberg tables. A table has the ACLs of its topic. */
import { commandLine } from '../../../base/command-line.ts'
import { anonymous } from '../../../protocol/core/api/request-context.ts'
import {
  type TableAction,
  type TableDescription,
  topicOfTable,
  tableActionOperations,
} from '../core/api/tables.ts'
import { catalogPath } from '../core/catalog.ts'
import { type TableRow } from '../endpoints.ts'
import { parseCatalogUrl, tableSnippets } from '../admin/table-snippets.ts'
import { describeTableAction, tableNotes } from '../admin/table-status.ts'
import { type ClusterAccess } from '../../../app/web/cluster-access.ts'
import { requirePermission } from '../../../app/web/status/visible-status.ts'
import { type Handlers, type PlannedChange, withoutResult } from '../../../app/web/api/handlers.ts'

export const tableHandlers = {
  'GET /tables': async ({ access }) => (await access.client().admin.tables.list()).map(rowOf),

  'GET /tables/{table}': async ({ access, name, input, request }) => {
    const { rules, started } = access.shared
    const own = `${rules.hasTls ? 'https' : 'http'}://${request.header('host')}${catalogPath}`
    const catalogUrl = parseCatalogUrl(input.catalog ?? own, 'catalog')
    const table = await access.client().admin.tables.describe(name)
    const { principal } = request.caller
    const connection = {
      name: table.catalogName ?? name,
      catalogUrl,
      user:
        rules.requiresCredentials && principal !== anonymous
          ? principal.replace(/^User:/, '')
          : undefined,
      endpoint: started.settings['remote.log.storage.endpoint'],
      region: started.settings['remote.log.storage.region'],
    }
    return {
      ...rowOf(table),
      partitions: table.partitions.map(({ partition, nextOffset, endOffset, pause }) => ({
        partition,
        nextOffset: nextOffset ?? null,
        endOffset: endOffset ?? null,
        pause: pause ?? null,
      })),
      snippets:
        table.contents === undefined
          ? null
          : tableSnippets({ ...connection, location: table.contents.location }),
    }
  },

  'POST /tables/{table}/flush': async ({ access, name }) => plan(access, name, 'flush'),
  'POST /tables/{table}/resume': async ({ access, name }) => plan(access, name, 'resume'),
  'POST /tables/{table}/rebuild': async ({ access, name }) => plan(access, name, 'rebuild'),
  'DELETE /tables/{table}': async ({ access, name }) => plan(access, name, 'delete'),
} satisfies Partial<Handlers>

function rowOf(table: TableDescription): TableRow {
  const { name, topic, state, writer = null, lag = null, lagMs = null, contents } = table
  return {
    name,
    topic,
    state,
    writer,
    lag,
    lagMs,
    contents:
      contents === undefined
        ? null
        : { ...contents, committedAtMs: contents.committedAtMs ?? null },
    notes: tableNotes(table),
  }
}

async function plan(
  access: ClusterAccess,
  name: string,
  action: Exclude<TableAction, 'erase'>,
): Promise<PlannedChange> {
  await requirePermission(access, tableActionOperations[action], 'topic', [topicOfTable(name)])
  const { tables } = access.client().admin
  const table = await tables.describe(name)
  const paused = table.partitions.flatMap(({ partition, pause }) =>
    pause === undefined ? [] : { partition, pause },
  )
  return {
    summary: describeTableAction(table, action),
    command: commandLine(`table ${action}`, [name]),
    target: { topicId: table.topicId, ...(action === 'resume' && { paused }) },
    run: withoutResult(async () => tables[action](name)),
  }
}
