// The bundler turns a picture into its URL.
declare module '*.svg' {
  const url: string;
  export default url;
}

// It collects the style sheets that are imported.
declare module '*.css';
