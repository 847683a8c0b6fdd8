/** `--scope`: limits `sluice apply` to the resources whose names start with one of some prefixes. */
import { type ConfigResource } from '../../protocol/core/api/cluster-admin.ts'
import { type Acl, formatAcl } from '../../protocol/core/security/acl.ts'
import { CommandError } from '../operations/failure.ts'
import { labelOf, type Spec } from './spec.ts'
import { lineError } from './yaml-tree.ts'

export class Scope {
  readonly #prefixes: readonly string[]

  /** Without prefixes, everything is in scope. A prefix may end with `*`, as in `keepTopics`. */
  constructor(prefixes: readonly string[] = []) {
    this.#prefixes = prefixes.map((prefix) => prefix.replace(/\*$/, ''))
    // An unset shell variable must not widen the scope to the whole cluster.
    if (this.#prefixes.some((prefix) => !/^[^*,]+$/.test(prefix)))
      throw new CommandError(
        'USAGE',
        '--scope takes the start of a name, such as shop-. Repeat the option for several prefixes.',
      )
  }

  hasName(name: string): boolean {
    return this.#isEverything || this.#prefixes.some((prefix) => name.startsWith(prefix))
  }

  /** The cluster, brokers and IP addresses belong to no prefix. */
  hasResource({ type, name }: ConfigResource): boolean {
    return ['cluster', 'broker', 'ip'].includes(type) ? this.#isEverything : this.hasName(name)
  }

  /** An ACL belongs to its resource, not to its principal. */
  hasAcl({ resourceType, name }: Acl): boolean {
    return resourceType === 'cluster' ? this.#isEverything : this.hasName(name)
  }

  /** Throws for the first resource of the files that is outside the scope. */
  requireContains({ configs, users, acls }: Spec): void {
    const [outside] = [
      ...configs
        .filter(({ resource }) => !this.hasResource(resource))
        .map(({ line, resource }) => ({ line, what: labelOf(resource) })),
      ...users
        .filter(({ name }) => !this.hasName(name))
        .map(({ line, name }) => ({ line, what: `user ${name}` })),
      ...acls
        .filter(({ acl }) => !this.hasAcl(acl))
        .map(({ line, acl }) => ({ line, what: `acl ${formatAcl(acl)}` })),
    ]
    if (outside !== undefined)
      throw lineError(
        outside.line,
        `${outside.what} is outside --scope ${this.#prefixes.join(', ')}. Remove it, or change the scope.`,
      )
  }

  get #isEverything(): boolean {
    return this.#prefixes.length === 0
  }
}
