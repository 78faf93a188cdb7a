import type { CallOptions } from '../index.js';

export interface PluginLoadOptions extends CallOptions {
  /** Values for the settings that the plug-in declares. */
  settings?: Readonly<Record<string, string>> | undefined;
  /** Only this version; "1.2" also accepts 1.2.3. */
  version?: string | undefined;
  /** This file, instead of a search. */
  path?: string | undefined;
  /** Another name for targets, to load it more than once. */
  alias?: string | undefined;
}

export interface PluginCallOptions extends CallOptions {
  /** If the plug-in is not loaded, load it with its default settings. */
  load?: boolean | undefined;
}

/** A loaded plug-in. */
export interface PluginInfo {
  /** In targets: the alias, if it has one. */
  name: string;
  version: string;
  summary: string;
  path: string;
  methods: string[];
}

/** Shared libraries that run in this process, with this node's ticket. */
export interface Plugins {
  /**
   * Finds aspen-NAME.so in ASPEN_PLUGIN_PATH or in the package, and starts it. It runs until it is unloaded or the node
   * closes. Errors: UNSUPPORTED (missing, or another version), ALREADY_EXISTS (loaded with other options).
   */
  load(name: string, options?: PluginLoadOptions): Promise<PluginInfo>;
  /** Cancels a plug-in's calls, waits for them and stops it. */
  unload(name: string, options?: CallOptions): Promise<void>;
  /** Calls "plugin.method". Bytes travel raw, and anything else as JSON. */
  call(target: string, request?: unknown, options?: PluginCallOptions): Promise<unknown>;
  /** For a method that replies in parts. `timeoutMs` limits the whole stream, and leaving the loop cancels it. */
  callStream(target: string, request?: unknown, options?: PluginCallOptions): AsyncGenerator<unknown, void>;
}
