/** Authorization guards for Iceberg tables. A table has the ACLs of its topic's name, also after that topic is deleted. */
import { type TableAction, type TableName, topicOfTable } from '../api/tables.ts'
import { type RequestOperation } from '../../../../protocol/core/security/acl.ts'
import { type Access } from '../../../../cluster/access/core/authorizer.ts'
import { type Guard, mayDescribe } from '../../../../cluster/access/core/guards/guard.ts'

/** A rebuild deletes the rows whose records the topic no longer has. */
export const tableActionOperations = {
  flush: 'read',
  resume: 'alter',
  rebuild: 'delete',
  delete: 'delete',
  erase: 'delete',
} as const satisfies Record<TableAction, RequestOperation>

export const list: Guard<'list-tables'> = (access, request) => ({
  request,
  complete: (response) => ({ tables: visible(access, response?.tables) }),
})

export const describe: Guard<'describe-tables'> = (access, request) =>
  request.name === undefined
    ? { request, complete: (response) => ({ tables: visible(access, response?.tables) }) }
    : access.denial('describe', { type: 'topic', name: topicOfTable(request.name) })

export const load: Guard<'load-table'> = (access, { name }) =>
  access.denial('read', { type: 'topic', name: topicOfTable(name) })

export const alter: Guard<'alter-table'> = (access, { name, action }) =>
  access.denial(tableActionOperations[action], { type: 'topic', name: topicOfTable(name) })

function visible<T extends TableName>(access: Access, tables: readonly T[] = []): readonly T[] {
  return tables.filter(({ topic }) => mayDescribe(access, 'topic', topic))
}
