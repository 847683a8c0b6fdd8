/** Keeps what was changed and what was refused, for operators. */
import { type ApiName } from '../../core/api/apis.ts'
import { type ListenOptions } from './transport.ts'

/** One line, without names that depend on the request. */
export interface AuditLine {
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
  /** Does not wait: the answer to the request must not depend on it. */
  readonly tell: (line: AuditLine) => void
  readonly close: () => Promise<void>
}

/** Opens it for a node, through the handler of one of its listeners. */
export type OpenAudit = (listen: ListenOptions) => Audit
