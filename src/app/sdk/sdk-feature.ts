/** What a feature adds to the public `Client`, beyond what it adds to the portable one. */
import { type ApiName, type Apis } from '../../protocol/core/api/apis.ts'
import { type Signatures } from '../../client/admin/admin-options.ts'
import { type ClusterClient } from '../../client/client.ts'
import { type ClientFeature } from '../../client/client-feature.ts'
import { type ClientPorts } from '../../client/cluster/cluster-view.ts'

export interface SdkFeature extends ClientFeature {
  /** Its methods of `Client`, by name. The feature also merges their types into `Client`. */
  readonly methods?: Readonly<Record<string, (client: ClusterClient, ...args: never[]) => unknown>>
  /** The options that its members of `client.admin` accept. */
  readonly adminOptions?: Signatures
  /** Returns the host's implementations of its ports. A client of the testkit has none of them. */
  readonly portsOf?: (client: ClientCopy) => Partial<ClientPorts>
  readonly secrets?: RequestSecrets
}

/** What another thread needs to create a client like this one. */
export interface ClientCopy {
  readonly options: object
  /** What a token callback last returned. */
  readonly lastToken: () => string | undefined
}

/** For each operation that can carry a literal secret: its name in a request that has one, as the subject of a sentence. */
export type RequestSecrets = {
  readonly [A in ApiName]?: (request: Apis[A]['request']) => string | undefined
}
