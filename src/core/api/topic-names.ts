/**
 * Names and ids of topics as this node knows them now, without waiting: Kafka clients name topics where
 * operations have ids.
 */
import { type TopicId } from '../../base/id.ts'
import { type AskedOperation, type Resource } from '../security/acl.ts'
import { type ItemError } from './error-code.ts'

/** Looked up in the newest metadata image. */
export interface TopicNames {
  readonly idOf: (name: string) => TopicId | undefined
  readonly nameOf: (id: string) => string | undefined
  /** Why the caller may not do something with a resource; absent: it may do everything. */
  readonly refusalTo?: (operation: AskedOperation, resource: Resource) => ItemError | undefined
  /** Tells the audit of a refusal that is answered without asking a handler. */
  readonly onRefused?: (refusal: ItemError) => void
}
