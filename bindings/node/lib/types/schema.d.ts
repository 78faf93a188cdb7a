/** The scalar schemas and their types. `bytes` travels as base64 text. */
export interface Scalars {
  any: unknown;
  boolean: boolean;
  bytes: Buffer;
  integer: number;
  number: number;
  string: string;
}

/**
 * A type that is checked at run time: `{ id: 'integer', tags: ['string'], 'note?': 'string' }`.
 *
 * A name that ends in `?` is optional, and `{ '*': schema }` is a map. A function returns the checked value or throws,
 * as the `parse` of a validation library does. A mismatch is a BAD_REQUEST error whose `field` has the path.
 */
export type Schema =
  keyof Scalars | readonly [Schema] | ((value: unknown) => unknown) | { readonly [field: string]: Schema };

/** The TypeScript type of a schema. Declare the schema `as const`. */
export type Infer<S> =
  S extends keyof Scalars ? Scalars[S]
    : S extends (value: unknown) => infer T ? T
      : S extends readonly [infer Item] ? Infer<Item>[]
        : S extends { readonly '*': infer Item } ? { [key: string]: Infer<Item> }
          : { -readonly [K in keyof S as K extends `${string}?` ? never : K]: Infer<S[K]> }
            & { -readonly [K in keyof S as K extends `${infer Name}?` ? Name : never]?: Infer<S[K]> };
