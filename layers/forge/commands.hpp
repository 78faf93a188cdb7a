// The layer's commands.
#pragma once

#include "layers/forge/desk.hpp"
#include "layers/support/cli.hpp"

namespace forge {

// The value of an option that was not given, where an empty one means something. No argument contains it.
inline constexpr std::string_view kNotGiven{"\0", 1};

int remote_helper(aspen::PluginCommand& command);
int repo_command(aspen::PluginCommand& command);
int issue_command(aspen::PluginCommand& command);
int patch_command(aspen::PluginCommand& command);

// The repository at aspen://[TICKET/]NAME[?prefix=PREFIX][&store=STORE]. The ticket and the prefix also apply
// to the command. `remembered` is the store for a URL that names none.
Repository open_url(aspen::PluginCommand& command, const string& url,
                    const std::optional<string>& remembered = {});
// The URL without its store, and that store or an empty text.
std::pair<string, string> split_url_store(const string& url);
string url_of(const Repository& repository);
// For a message.
string store_text(const string& store);

// --key and --author.
void add_signer_options(layers::Cli::Command& command, Signer& signer);
// Fills in what those left open, from git's configuration.
Signer complete_signer(Signer signer);

// A member of a reply, for a terminal; null is empty.
string cell(const Json& object, const char* name);
string date_of(const Json& object, const char* name);
void print_statuses(const Json& statuses);

}  // namespace forge
