/** All parts of the outside world that the engine uses, in one object. */
import { type Settings } from '../../core/config/settings.ts'
import { type OpenAudit } from './audit.ts'
import { type Clock } from './clock.ts'
import { type Compressor } from './compressor.ts'
import { type Entropy } from './entropy.ts'
import { type FileStore } from './file-store.ts'
import { type KafkaLines } from './kafka-lines.ts'
import { type KeyValueStores } from './key-value-store.ts'
import { type ObjectStore } from './object-store.ts'
import { type Passwords } from './passwords.ts'
import { type Secrets } from './secrets.ts'
import { type Telemetry } from './telemetry.ts'
import { type Threads } from './threads.ts'
import { type Tokens } from './tokens.ts'
import { type Listeners, type Transport } from './transport.ts'
import { type SchemaJudge } from './schema-judge.ts'

export interface Ports {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly files: FileStore
  readonly stores: KeyValueStores
  readonly transport: Transport
  readonly listeners: Listeners
  readonly compressor: Compressor
  readonly telemetry: Telemetry
  /** Absent: no mirror reaches its source. */
  readonly kafka?: KafkaLines
  /** Absent: a mirror's credentials cannot be references. */
  readonly secrets?: Secrets
  /** Absent: everything runs in one thread. */
  readonly threads?: Threads
  /** Absent: the node cannot lead the schema registry. */
  readonly schemaJudge?: SchemaJudge
  /** Absent: nobody can log in. */
  readonly passwords?: Passwords
  /** Absent: nobody keeps what was changed and refused. */
  readonly openAudit?: OpenAudit
  /** Absent: nobody can log in by an access token. */
  readonly tokens?: Tokens
  /** Opens the store that a node's settings name. Absent: all records stay on brokers. */
  readonly openObjectStore?: (settings: Settings) => Promise<ObjectStore>
}
