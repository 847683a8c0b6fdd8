/** The port for the audit log, which records changes and denied requests for operators. */
import { type ApiName } from '../../protocol/core/api/apis.ts'
import { type ListenOptions } from '../transport.ts'

/** One audit record. Every type of request uses the same field names. */
export interface AuditRecord {
  /** ISO 8601. */
  readonly time: string
  readonly node: number
  readonly principal: string
  readonly host: string
  readonly client: string
  readonly request: ApiName | 'login' | 'http'
  readonly isAllowed: boolean
  readonly operation?: string
  readonly resource?: string
  readonly detail?: string
  readonly by?: string
  readonly reason?: string
}

export interface Audit {
  /** Returns immediately, because the response to a request must not depend on the audit log. */
  readonly record: (record: AuditRecord) => void
  readonly close: () => Promise<void>
}

/** Opens a node's audit log, using the handler of one of its listeners. */
export type OpenAudit = (listen: ListenOptions) => Audit
