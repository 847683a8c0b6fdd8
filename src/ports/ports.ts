/** Bundles every port that a node uses, so that the wiring can pass them as one object. */
import { type Settings } from '../config/settings.ts'
import { type OpenAudit } from './security/audit.ts'
import { type Cipher } from './security/cipher.ts'
import { type Clock } from './clock.ts'
import { type Compressor } from './compressor.ts'
import { type Entropy } from './entropy.ts'
import { type FileStore } from './file-store.ts'
import { type KeyValueStores } from './key-value-store.ts'
import { type Handshakes } from './security/handshakes.ts'
import { type Metric, type Telemetry } from './telemetry.ts'
import { type Threads } from './threads.ts'
import { type TokenValidator, type Passwords } from './security/authenticator.ts'
import { type Listeners, type Transport } from './transport.ts'

/** A feature adds its own ports to this interface, in the files that declare them. */
export interface Ports {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly files: FileStore
  readonly stores: KeyValueStores
  readonly transport: Transport
  readonly listeners: Listeners
  readonly compressor: Compressor
  readonly telemetry: Telemetry
  /** Returns the metrics that the implementations of these ports record, such as sync latency. */
  readonly metrics?: () => readonly Metric[]
  /** The CPU time that this thread has used. If absent, work takes no time. */
  readonly cpuMs?: () => number
  /** If absent, everything runs in one thread. */
  readonly threads?: Threads
  /** If absent, clients cannot authenticate. */
  readonly passwords?: Passwords
  /** If absent, the node does not test its certificates and credentials. */
  readonly handshakes?: Handshakes
  /** If absent, backups leave out the credentials of users. */
  readonly cipher?: Cipher
  /** If absent, there is no audit log. */
  readonly openAudit?: OpenAudit
  /** If absent, clients cannot authenticate with access tokens. */
  readonly tokens?: TokenValidator
}

/** Creates a feature's ports on the real host. `features/host.ts` lists these functions. */
export type HostPorts = (settings: Settings, clock: Clock) => Partial<Ports>
