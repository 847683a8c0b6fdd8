/**
 * Handles schema registry requests while this broker leads `_schemas`. Schemas are parsed by the checker,
 * asynchronously, between two accesses to the state machine.
 *
 * Invariant: changes run one at a time, so a schema is added to exactly the versions that it was checked against.
 * Reads, and registrations of a schema that the subject already has, do not wait for changes.
 */
import { type Apis } from '../../../protocol/core/api/apis.ts'
import { type Outcome, reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { type RegistryApi, type SchemaText, type SubjectVersion } from '../core/api/schemas.ts'
import { schemaBytesMax } from '../core/limits.ts'
import { quoted } from '../../../base/step-budget.ts'
import { type SchemaForms } from '../core/format.ts'
import { decideConfigure, decideDelete } from '../core/registry/changes.ts'
import {
  describeRegistry,
  listVersions,
  schemaWithId,
  toSubjectVersion,
  sourceOf,
  versionsIn,
} from '../core/registry/reads.ts'
import { type RegistryRecord, type StoredVersion } from '../core/registry/records.ts'
import {
  type Candidate,
  decideRegister,
  findVersion,
  type LogIncarnation,
  pinReferences,
  planCheck,
  validateRegistration,
  validateSubject,
  schemaMatcher,
} from '../core/registry/registration.ts'
import { type Registry } from '../core/registry/registry.ts'
import { decided } from '../../../log/state-machine/core/state-machine.ts'
import { type Clock } from '../../../ports/clock.ts'
import { type SchemaChecker } from '../ports.ts'
import { Semaphore, SemaphoreFullError } from '../../../runtime/semaphore.ts'
import { type CoordinatorShard } from '../../../log/state-machine/coordinator-shard.ts'

export type RegistryShard = CoordinatorShard<Registry, RegistryRecord>

export interface RegistryServiceDeps {
  readonly shard: Pick<RegistryShard, 'execute'>
  readonly clock: Clock
  readonly checker: SchemaChecker
  readonly life: () => string
  /** Returns an error if the registry must reject all changes now, regardless of its modes. */
  readonly rejectIfReadOnly: () => Rejection | undefined
}

type Request<A extends RegistryApi> = Apis[A]['request']
type RegistryResult<A extends RegistryApi> = Promise<Outcome<Apis[A]['response']>>
type RequestDeadline = Pick<RequestContext, 'deadlineAtMs'>
type SchemaRequest = Pick<
  Request<'register-schema'>,
  'subject' | 'schema' | 'normalize' | 'id' | 'version'
> & {
  readonly withDeleted?: boolean
}

const waitingCountMax = 1024

export class RegistryShardService {
  readonly #deps: RegistryServiceDeps
  readonly #changes = new Semaphore({ concurrencyMax: 1, queueCountMax: waitingCountMax })
  readonly #forms = new WeakMap<SchemaText, SchemaForms>()
  readonly #formsOf = (schema: SchemaText): SchemaForms | undefined => this.#forms.get(schema)

  readonly handlers: {
    readonly [A in RegistryApi]: (request: Request<A>, caller: RequestDeadline) => RegistryResult<A>
  } = {
    'register-schema': async (request, caller) =>
      mapped(await this.#register(request, caller), (registered) => ({ registered })),
    'look-up-schema': async (request, caller) => this.#lookUp(request, caller),
    'check-schema': async (request, caller) => this.#check(request, caller),
    'get-schema': async (request, caller) => this.#get(request, caller),
    'list-schemas': async (request, caller) => this.#list(request, caller),
    'describe-schema-registry': async ({ subject }, caller) =>
      this.#read((registry) => ok(describeRegistry(registry, subject)), caller),
    'delete-schemas': async (request, caller) =>
      this.#change(caller, async () =>
        this.#deps.shard.execute(
          (registry) => decideDelete(registry, request, this.#now()),
          caller,
        ),
      ),
    'configure-schemas': async (request, caller) =>
      this.#change(caller, async () =>
        this.#deps.shard.execute((registry) => decideConfigure(registry, request), caller),
      ),
  }

  constructor(deps: RegistryServiceDeps) {
    this.#deps = deps
  }

  async #register(
    request: SchemaRequest,
    caller: RequestDeadline,
  ): Promise<Outcome<SubjectVersion>> {
    const lookup = validateSubject(request.subject) ?? (await this.#find(request, caller))
    if (!lookup.ok) return lookup
    const { candidate, found } = lookup.value
    if (found !== undefined) return ok(toSubjectVersion(found))
    return this.#change(caller, async () => this.#add(candidate, request, caller))
  }

  async #add(
    candidate: Candidate,
    request: SchemaRequest,
    caller: RequestDeadline,
  ): Promise<Outcome<SubjectVersion>> {
    const { shard, checker } = this.#deps
    // If any subject already has this schema, its ID is reused, so the forms of all versions are needed.
    const loaded = await this.#loadForms(({ forms }) => forms.withoutForms(this.#formsOf), caller)
    if (!loaded.ok) return loaded
    const found = await this.#read(
      (registry) => ok(findVersion(registry, candidate, request)),
      caller,
    )
    if (!found.ok) return found
    if (found.value !== undefined) return ok(toSubjectVersion(found.value))
    const plan = await this.#read(
      (registry) =>
        validateRegistration(registry, candidate, request) ?? planCheck(registry, candidate),
      caller,
    )
    if (!plan.ok) return plan
    const result = await checker(plan.value.checkRequest)
    if (!result.ok) return result
    const { problems } = result.value
    if (problems.length > 0) {
      const rule = `${quoted(request.subject)}, whose compatibility level is ${plan.value.compatibility}`
      return reject(
        'INCOMPATIBLE_SCHEMA',
        `The schema is incompatible with ${rule}. ${problems.join(' ')}`,
      )
    }
    return shard.execute(
      (registry) => decideRegister(registry, candidate, { ...request, ...this.#now() }),
      caller,
    )
  }

  async #lookUp(
    request: Request<'look-up-schema'>,
    caller: RequestDeadline,
  ): RegistryResult<'look-up-schema'> {
    const versions = await this.#read((registry) => versionsIn(registry, request), caller)
    const lookup = versions.ok ? await this.#find(request, caller, { isLookup: true }) : versions
    if (!lookup.ok) return lookup
    const { found } = lookup.value
    if (found !== undefined) return ok({ found: toSubjectVersion(found) })
    return reject(
      'SCHEMA_NOT_FOUND',
      `The subject ${quoted(request.subject)} does not have this schema.`,
    )
  }

  async #check(
    request: Request<'check-schema'>,
    caller: RequestDeadline,
  ): RegistryResult<'check-schema'> {
    const { subject, version } = request
    const lookup = await this.#find({ subject, schema: request.schema, normalize: false }, caller)
    if (!lookup.ok) return lookup
    const { candidate, found } = lookup.value
    const plan = await this.#read(
      (registry) => planCheck(registry, { ...request, schema: candidate.schema }),
      caller,
    )
    if (!plan.ok) return plan
    const { compatibility, checkRequest } = plan.value
    // Registering a schema that the subject already has returns its existing version, regardless of later versions.
    if (found !== undefined && version === undefined) return ok({ compatibility, problems: [] })
    return mapped(await this.#deps.checker(checkRequest), ({ problems }) => ({
      compatibility,
      problems,
    }))
  }

  /**
   * Looks up a schema in its subject. An exact match of the stored text skips the checker, because producers send that
   * text at every start.
   */
  async #find(
    request: SchemaRequest,
    caller: RequestDeadline,
    { isLookup = false } = {},
  ): Promise<
    Outcome<{ readonly candidate: Candidate; readonly found: StoredVersion | undefined }>
  > {
    const { subject } = request
    const find = (registry: Registry, schema: SchemaText) => {
      const isNormalized = request.normalize || registry.settingsOf(subject).normalize
      const by = { formsOf: this.#formsOf, isNormalized }
      const candidate = { subject, schema, isSame: schemaMatcher(schema, by), formsOf: by.formsOf }
      const found = findVersion(registry, candidate, request)
      if (found !== undefined || !isLookup) return ok({ candidate, found })
      const isSame = schemaMatcher(schema, { ...by, isFallback: true })
      return ok({ candidate, found: findVersion(registry, { ...candidate, isSame }, request) })
    }
    const exact = await this.#read((registry) => {
      const schema = pinReferences(registry, request.schema)
      return schema.ok ? find(registry, schema.value) : schema
    }, caller)
    if (!exact.ok || exact.value.found?.isDeleted === false) return exact
    const given = exact.value.candidate.schema
    const identified = await this.#deps.checker({
      type: 'identify',
      schema: given,
      normalize: request.normalize,
    })
    if (!identified.ok) return identified
    const schema = { ...given, text: identified.value.texts[0] ?? given.text }
    for (const forms of identified.value.forms) this.#forms.set(schema, forms)
    const loaded = await this.#loadForms((registry) => registry.versionsOf(subject), caller)
    return loaded.ok ? this.#read((registry) => find(registry, schema), caller) : loaded
  }

  /** Fills the cache of canonical forms for these versions, in batches of about the maximum schema size. */
  async #loadForms(
    versionsOf: (registry: Registry) => readonly StoredVersion[],
    caller: RequestDeadline,
  ): Promise<Outcome<unknown>> {
    const versions = await this.#read((registry) => ok(versionsOf(registry)), caller)
    if (!versions.ok) return versions
    const missing = [...new Set(versions.value.map(({ schema }) => schema))].filter(
      (one) => !this.#forms.has(one),
    )
    while (missing.length > 0) {
      let length = 0
      const first = missing.findLastIndex(({ text }) => (length += text.length) >= schemaBytesMax)
      const stored = missing.splice(Math.max(0, first))
      const result = await this.#deps.checker({ type: 'forms', stored })
      if (!result.ok) return result
      for (const [index, forms] of result.value.forms.entries()) {
        const schema = stored[index]
        if (schema !== undefined) this.#forms.set(schema, forms)
      }
    }
    return versions
  }

  async #get(
    request: Request<'get-schema'>,
    caller: RequestDeadline,
  ): RegistryResult<'get-schema'> {
    const schema = await this.#read((registry) => schemaWithId(registry, request), caller)
    return schema.ok
      ? this.#withImports(schema.value, { ...request, name: `${request.id}.proto` }, caller)
      : schema
  }

  async #list(
    request: Request<'list-schemas'>,
    caller: RequestDeadline,
  ): RegistryResult<'list-schemas'> {
    const listed = await this.#read((registry) => listVersions(registry, request), caller)
    if (!listed.ok || request.asDescriptors !== true || request.withTexts !== true)
      return mapped(listed, (versions) => ({ versions }))
    const versions: SubjectVersion[] = []
    for (const one of listed.value) {
      const resolved = await this.#withImports(
        one.schema,
        { asDescriptors: true, name: one.subject },
        caller,
      )
      if (!resolved.ok) return resolved
      versions.push({ ...one, schema: resolved.value.schema })
    }
    return ok({ versions })
  }

  async #withImports(
    schema: SchemaText,
    { asDescriptors, name }: { readonly asDescriptors: boolean; readonly name: string },
    caller: RequestDeadline,
  ): RegistryResult<'get-schema'> {
    const source = await this.#read((registry) => sourceOf(registry, schema), caller)
    if (!source.ok) return source
    const { imports } = source.value
    if (!asDescriptors || schema.type !== 'PROTOBUF') return ok({ schema, imports })
    return mapped(
      await this.#deps.checker({ type: 'descriptors', schema: source.value, name }),
      ({ texts }) => ({
        schema: { ...schema, text: texts.at(-1) ?? '' },
        imports: imports.map((one, index) => ({ ...one, text: texts[index] ?? '' })),
      }),
    )
  }

  async #read<T>(
    query: (registry: Registry) => Outcome<T>,
    caller: RequestDeadline,
  ): Promise<Outcome<T>> {
    return this.#deps.shard.execute((registry) => {
      const outcome = query(registry)
      return outcome.ok ? decided([], outcome.value) : outcome
    }, caller)
  }

  async #change<T>(caller: RequestDeadline, work: () => Promise<Outcome<T>>): Promise<Outcome<T>> {
    const { clock, rejectIfReadOnly } = this.#deps
    const busy = reject('THROTTLED', 'Too many schema changes are pending: try again shortly.')
    try {
      return await this.#changes.run(async () =>
        clock.nowMs() < caller.deadlineAtMs ? (rejectIfReadOnly() ?? work()) : busy,
      )
    } catch (cause) {
      if (cause instanceof SemaphoreFullError) return busy
      throw cause
    }
  }

  #now(): LogIncarnation {
    return { life: this.#deps.life(), wallMs: this.#deps.clock.wallMs() }
  }
}

function ok<T>(value: T): Outcome<T> {
  return { ok: true, value }
}

function mapped<T, U>(outcome: Outcome<T>, map: (value: T) => U): Outcome<U> {
  return outcome.ok ? ok(map(outcome.value)) : outcome
}
