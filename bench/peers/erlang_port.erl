%% SPDX-License-Identifier: Apache-2.0
%% Replaces epmd (erl -epmd_module erlang_port), so that the benchmark leaves no daemon behind and uses only loopback.
%% The receiver listens on a free port, and the sender gets it as -peer_port.
-module(erlang_port).
-export([start_link/0, listen_port_please/2, register_node/3, address_please/3, listen_port/0]).

start_link() -> ignore.

listen_port_please(_Name, _Host) -> {ok, 0}.

register_node(_Name, Port, _Family) ->
    persistent_term:put(?MODULE, Port),
    {ok, -1}.

address_please(_Name, _Host, _Family) ->
    {ok, [[Port]]} = init:get_argument(peer_port),
    {ok, {127, 0, 0, 1}, list_to_integer(Port), 6}.

listen_port() -> persistent_term:get(?MODULE).
