/**
 * Makes TypeDoc load the package `typescript-6` where it imports `typescript`, because it needs the compiler API of
 * version 6. Import this module before TypeDoc.
 */
import { registerHooks } from 'node:module'

registerHooks({
  resolve: (specifier, context, next) =>
    next(specifier === 'typescript' ? 'typescript-6' : specifier, context),
})
