/** What a feature adds to a node's HTTP port. `features/web.ts` lists the features. */
import { type EndpointName } from '../../protocol/http/core/endpoints.ts'
import { type RouteFamily } from '../../protocol/http/routes.ts'
import { type Finding } from '../doctor/finding.ts'
import { type Handlers } from './api/handlers.ts'
import { type ClusterAccess } from './cluster-access.ts'
import { type WebHooks } from './web-hooks.ts'

/**
 * `Name` stands for the endpoints that the feature declares. Every broker loads the list for its status poll, and so does
 * the record threads. A feature therefore imports anything large on first use.
 */
export interface WebFeature<Name extends EndpointName = never> {
  readonly loadHandlers: () => Promise<Pick<Handlers, Name>>
  /** Protocols other than the JSON API. */
  readonly families?: readonly FamilyRow[]
  /** Adds findings to `GET /doctor`. */
  readonly check?: (access: ClusterAccess, timeoutMs: number) => Promise<readonly Finding[]>
  readonly hooks?: WebHooks<ClusterAccess>
}

export interface FamilyRow {
  /** The first path segments that belong to the family. */
  readonly roots: readonly string[]
  readonly load: () => Promise<RouteFamily<ClusterAccess>>
}

export function hooksOf(features: readonly WebFeature[]): WebHooks<ClusterAccess> {
  return features.reduce((all, { hooks }) => ({ ...all, ...hooks }), {})
}
