export type Release = '0.2' | '0.3' | '0.4' | '0.5';

export interface DefaultsOptions {
  /** The release that the program was written for, whose defaults it gets. Default: $ASPEN_DEFAULTS, or '0.3'. */
  defaults?: Release | undefined;
}

export interface LossOptions {
  /**
   * For a state or a step's value that would not load again as it was. 'warn' stores it by the payload rule, and warns
   * once. 'refuse' fails the call or the step, and names the field; it is the default from release 0.4 on.
   */
  lossyValues?: 'warn' | 'refuse' | undefined;
}
