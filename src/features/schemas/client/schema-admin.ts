/** Implements `admin.schemas`, the client of the cluster's schema registry. */
import { type Apis } from '../../../protocol/core/api/apis.ts'
import {
  compatibilityLevels,
  type CompatibilityLevel,
  latestVersion,
  type schemaApis,
  schemaModes,
  schemaNumberMax,
  type SchemaReference,
  type SchemaSettings,
  type SchemaText,
  type SchemaType,
  schemaTypes,
  type SubjectVersion,
} from '../core/api/schemas.ts'
import { type WriterSchema } from '../core/schema-codec.ts'
import { requestAnyBroker } from '../../../client/cluster/request-any-broker.ts'
import { type ClusterView } from '../../../client/cluster/cluster-view.ts'
import { SluiceError } from '../../../client/errors.ts'
import { checkSelector } from '../../../client/option-checks.ts'
import { type CallOptions } from '../../../client/records.ts'
import { deadlineOf } from '../../../client/cluster/deadline.ts'

/** A schema to register, find or check. */
export interface NewSchema {
  /** Format of the schema. Default `AVRO`. */
  readonly type?: SchemaType
  /** Source of the schema: Avro or JSON Schema as JSON, or the content of a .proto file. */
  readonly text: string
  /** Referenced schemas. Version -1 means the latest. Default: none. */
  readonly references?: readonly SchemaReference[]
}

/** The state of the registry, or the settings of one subject. */
export interface SchemaRegistryDescription {
  /** The explicitly configured settings. */
  readonly configured: SchemaSettings
  /** The effective settings, including inherited ones and defaults. */
  readonly effective: SchemaSettings
  /** Problems found in records written by another registry, such as one ID with two schemas. */
  readonly findings: readonly string[]
  /** Number of subjects that have a version which is not deleted. */
  readonly subjectCount: number
  /** Number of distinct schema IDs. */
  readonly schemaCount: number
}

/**
 * Manages the Confluent-compatible schema registry. Available as `client.admin.schemas`. Every call accepts `signal`
 * and `timeoutMs`, and fails with `SCHEMA_REGISTRY_OFF` while the schemas may belong to another registry: see `takeOver`.
 *
 * @example
 * const { id } = await client.admin.schemas.register('orders-value', { text: await readFile('order.avsc', 'utf8') })
 */
export class SchemaAdmin {
  readonly #cluster: ClusterView
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, timeoutMs: number) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
  }

  /**
   * Serves the schemas that another registry stored in `_schemas`. Only the cluster can then write to that topic. A
   * cluster with mirrored or restored topics and no `_schemas` also needs this call, and starts with no schemas. A new
   * cluster does not need it.
   */
  async takeOver(options: CallOptions = {}): Promise<SchemaRegistryDescription> {
    await this.#request('take-over-schemas', { isUndone: false }, options)
    return this.describe(options)
  }

  /** Disables the registry so that another registry can write to `_schemas`. The schemas are kept. */
  async undoTakeOver(options: CallOptions = {}): Promise<void> {
    await this.#request('take-over-schemas', { isUndone: true }, options)
  }

  /** Returns the settings of the registry or of a subject. */
  async describe(
    options: CallOptions & { readonly subject?: string } = {},
  ): Promise<SchemaRegistryDescription> {
    const { subject } = options
    const request = subject === undefined ? {} : { subject }
    const { own, inForce, ...registry } = await this.#request(
      'describe-schema-registry',
      request,
      options,
    )
    return { ...registry, configured: own, effective: inForce }
  }

  /**
   * Updates the global settings or those of one subject. Omitted settings are unchanged. `force` (default false) allows
   * switching to `IMPORT` mode while schemas exist.
   */
  async configure(
    settings: SchemaSettings,
    options: CallOptions & { readonly subject?: string; readonly force?: boolean } = {},
  ): Promise<void> {
    const { subject, force = false } = options
    checkChoice('compatibility', settings.compatibility, compatibilityLevels)
    checkChoice('mode', settings.mode, schemaModes)
    const request = { settings, isForced: force, ...(subject !== undefined && { subject }) }
    await this.#request('configure-schemas', request, options)
  }

  /**
   * Lists the latest version of each subject, or all versions of one, without schema text. `withDeleted` (default
   * false) includes soft-deleted versions. `SUBJECT_NOT_FOUND`.
   */
  async list(
    options: CallOptions & { readonly subject?: string; readonly withDeleted?: boolean } = {},
  ): Promise<readonly SubjectVersion[]> {
    const { subject, withDeleted = false } = options
    const which = subject === undefined ? ({ isLatestOnly: true } as const) : { subject }
    return (
      await this.#request(
        'list-schemas',
        { ...which, ...(withDeleted && { withDeleted }) },
        options,
      )
    ).versions
  }

  /** Returns one version of a subject (default: the latest). `SUBJECT_NOT_FOUND`, `SCHEMA_VERSION_NOT_FOUND`. */
  async version(
    subject: string,
    options: CallOptions & { readonly version?: number } = {},
  ): Promise<SubjectVersion> {
    const version = checkedNumber('a version', options.version ?? latestVersion)
    const withDeleted = version !== latestVersion
    const request = {
      subject,
      version,
      withTexts: true,
      ...(withDeleted && { withDeleted }),
    } as const
    const [found] = (await this.#request('list-schemas', request, options)).versions
    if (found === undefined)
      throw new SluiceError('SUBJECT_NOT_FOUND', `There is no subject ${subject}.`)
    return found
  }

  /** Returns a schema by ID, even after a soft delete. `SCHEMA_NOT_FOUND`. */
  async get(id: number, options: CallOptions = {}): Promise<SchemaText> {
    const request = { id: checkedNumber('an id', id, 0), asDescriptors: false }
    return (await this.#request('get-schema', request, options)).schema
  }

  /** Returns a schema by ID with all that it references, as a decoder needs it. `SCHEMA_NOT_FOUND`, `INVALID_SCHEMA`. */
  async resolve(id: number, options: CallOptions = {}): Promise<WriterSchema> {
    const request = { id: checkedNumber('an id', id, 0), asDescriptors: true }
    const { schema, imports } = await this.#request('get-schema', request, options)
    return { schema, imports }
  }

  /**
   * Registers a new version unless the subject already has this schema. With `normalize` (default false), the order of
   * keys, fields and imports is ignored. `INCOMPATIBLE_SCHEMA` (names the fields), `INVALID_SCHEMA`.
   */
  async register(
    subject: string,
    schema: NewSchema,
    options: CallOptions & { readonly normalize?: boolean } = {},
  ): Promise<SubjectVersion> {
    const request = { subject, schema: textOf(schema), normalize: options.normalize ?? false }
    return (await this.#request('register-schema', request, options)).registered
  }

  /**
   * Looks up the version of a schema in a subject. `normalize` is as in `register`. `SUBJECT_NOT_FOUND`,
   * `SCHEMA_NOT_FOUND`.
   */
  async lookUp(
    subject: string,
    schema: NewSchema,
    options: CallOptions & { readonly normalize?: boolean } = {},
  ): Promise<SubjectVersion> {
    const request = { subject, schema: textOf(schema), normalize: options.normalize ?? false }
    return (await this.#request('look-up-schema', { ...request, withDeleted: false }, options))
      .found
  }

  /** Checks compatibility without registering. Returns one message per incompatible field, or none if compatible. */
  async check(
    subject: string,
    schema: NewSchema,
    options: CallOptions = {},
  ): Promise<{ readonly compatibility: CompatibilityLevel; readonly problems: readonly string[] }> {
    return this.#request('check-schema', { subject, schema: textOf(schema) }, options)
  }

  /**
   * Soft-deletes a subject or one version and returns the deleted versions. Their records stay readable until a second
   * delete with `permanent`. `SCHEMA_IS_REFERENCED`.
   */
  async delete(
    subject: string,
    options: CallOptions & { readonly version?: number; readonly permanent?: boolean } = {},
  ): Promise<readonly number[]> {
    checkSelector('schemas.delete', options, ['version', 'permanent'])
    const { version, permanent = false } = options
    const which = version === undefined ? {} : { version: checkedNumber('a version', version) }
    return (
      await this.#request('delete-schemas', { subject, ...which, isPermanent: permanent }, options)
    ).versions
  }

  async #request<A extends keyof typeof schemaApis>(
    api: A,
    request: Apis[A]['request'],
    options: CallOptions,
  ): Promise<Apis[A]['response']> {
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    return requestAnyBroker(this.#cluster, api, request, { deadline })
  }
}

function textOf({ type = 'AVRO', text, references = [] }: NewSchema): SchemaText {
  checkChoice('type', type, schemaTypes)
  for (const { version } of references) checkedNumber('a version', version)
  if (typeof (text as unknown) === 'string') return { type, text, references }
  throw new SluiceError(
    'INVALID_ARGUMENT',
    'a schema must be { type, text }, where text is a string',
  )
}

function checkChoice(name: string, value: string | undefined, choices: readonly string[]): void {
  if (value === undefined || choices.includes(value)) return
  throw new SluiceError(
    'INVALID_ARGUMENT',
    `${name} is ${value}, it must be one of ${choices.join(', ')}`,
  )
}

function checkedNumber(what: string, value: number, min = latestVersion): number {
  if (Number.isInteger(value) && value >= min && value <= schemaNumberMax) return value
  throw new SluiceError('INVALID_ARGUMENT', `not ${what}: ${value}`)
}
