/** What a feature adds to a client. `features/sdk.ts` lists the features, and `app/sdk` passes them in. */
import { type GroupAdmin, type GroupAdminDeps } from './admin/group-admin.ts'
import { type ClientHooks } from './client-hooks.ts'
import { type ClusterView } from './cluster/cluster-view.ts'

export interface ClientFeature {
  /** `timeoutMs` is the default timeout of admin calls. */
  readonly hooksOf?: (cluster: ClusterView, timeoutMs: number) => ClientHooks
  /** Returns its members of `client.admin`. The feature also merges their types into `Admin`. */
  readonly adminOf?: (deps: AdminDeps) => object
}

export interface AdminDeps extends GroupAdminDeps {
  readonly groups: GroupAdmin
}
