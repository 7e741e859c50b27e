%% SPDX-License-Identifier: Apache-2.0
%% The traffic of actor_traffic.hpp between the processes of two Erlang nodes; suite/erlang.py starts them.
%% Actors are plain processes addressed by pid, which is faster than gen_server or registered names.
%% The receiver prints its port, and the sender one line of JSON.
-module(erlang_actors).
-export([receiver/1, sender/1, accounts/0, reading/0, latencies/2]).

-define(RECEIVER, 'receiver@127.0.0.1').
-define(SAMPLE_EVERY, 16).
-define(SAMPLES_MAX, 1048576).

-record(workload, {actors, zipf, mixed, threads, asks, rate, warmup_ms, window_ms}).
-record(reading, {handled, samples, time_ns, cpu_ns}).

workload(Words) ->
    Given = maps:from_list([list_to_tuple(string:split(Word, "=")) || Word <- Words]),
    Number = fun(Key, Default) -> list_to_integer(maps:get(Key, Given, Default)) end,
    #workload{actors = Number("actors", "1"), zipf = Number("zipf", "0") =:= 1, mixed = Number("mixed", "0") =:= 1,
              threads = Number("threads", "1"), asks = Number("asks", "0"), rate = Number("rate", "0"),
              warmup_ms = Number("warmup_ms", "100"), window_ms = Number("window_ms", "500")}.

%% Counters, on both nodes

start_counters() ->
    persistent_term:put(handled, counters:new(1, [write_concurrency])),
    persistent_term:put(samples, atomics:new(1, [])),
    persistent_term:put(latencies, atomics:new(?SAMPLES_MAX, [])).

count() -> counters:add(persistent_term:get(handled), 1, 1).

sample_latency(Due) ->
    Index = atomics:add_get(persistent_term:get(samples), 1, 1),
    Index =< ?SAMPLES_MAX andalso atomics:put(persistent_term:get(latencies), Index, os:system_time(nanosecond) - Due).

latencies(From, To) -> [atomics:get(persistent_term:get(latencies), Index) || Index <- lists:seq(From + 1, To)].

%% User and system time of all threads; statistics(runtime) leaves out system time.
cpu_ns() ->
    {ok, Threads} = prim_file:list_dir("/proc/self/task"),
    lists:sum([begin
                   {ok, Text} = prim_file:read_file("/proc/self/task/" ++ Thread ++ "/schedstat"),
                   element(1, string:to_integer(Text))
               end || Thread <- Threads]).

reading() ->
    process_flag(priority, max),
    Cpu = cpu_ns(),
    #reading{handled = counters:get(persistent_term:get(handled), 1), samples = atomics:get(persistent_term:get(samples), 1),
             time_ns = os:system_time(nanosecond), cpu_ns = Cpu}.

%% The receiver

receiver(Words) ->
    #workload{actors = Actors} = workload(Words),
    start_counters(),
    persistent_term:put(accounts, spawn_all(Actors, fun account/0)),
    io:format("~b~n", [erlang_port:listen_port()]),
    io:get_line(""), % until the launcher closes the pipe
    halt(0, [{flush, false}]).

spawn_all(Count, Body) -> list_to_tuple([spawn(Body) || _ <- lists:seq(1, Count)]).

accounts() -> persistent_term:get(accounts).

account() ->
    receive
        {_From, _Payload} -> count();
        {_From, Due, _Payload} -> sample_latency(Due), count();
        {ask, From, Ref, Payload} -> From ! {Ref, Payload}
    end,
    account().

%% Traffic. The state is that of rand:mwc59/1, OTP's fastest generator.

below(Bound, State) ->
    Next = rand:mwc59(State),
    {(rand:mwc59_value32(Next) * Bound) bsr 32, Next}.

actor(#workload{actors = Actors}, Sent, State) when Sent < Actors -> {Sent + 1, State};
actor(#workload{actors = Actors, zipf = false}, _, State) ->
    {Index, Next} = below(Actors, State),
    {Index + 1, Next};
actor(#workload{actors = Actors, zipf = true}, _, State) ->
    Next = rand:mwc59(State),
    {trunc(math:pow(Actors + 1, rand:mwc59_float(Next))) * 2654435761 rem Actors + 1, Next}.

payload(#workload{mixed = false}, State) -> {<<0:512>>, State};
payload(#workload{mixed = true}, State) ->
    {Percentile, Second} = below(100, State),
    {Bytes, Next} = below(case Percentile of 0 -> 8000; _ -> 240 end, Second),
    {binary_part(persistent_term:get(memory), 0, 16 + Bytes), Next}.

%% The sender. A send suspends its process while the distribution buffer is full.

tell_forever(Workload, Start, Sent, State0) ->
    {Recipient, State1} = actor(Workload, Sent, State0),
    {Sender, State2} = actor(Workload, Sent, State1),
    {Payload, State3} = payload(Workload, State2),
    From = element(Sender, persistent_term:get(clients)),
    element(Recipient, accounts()) ! paced(Workload, Start, Sent, From, Payload),
    tell_forever(Workload, Start, Sent + 1, State3).

paced(#workload{rate = 0}, _, _, From, Payload) -> {From, Payload};
paced(#workload{rate = Rate, threads = Threads}, Start, Sent, From, Payload) ->
    Due = Start + Sent * Threads * 1000000000 div Rate,
    wait_until(Due),
    case Sent rem ?SAMPLE_EVERY of
        0 -> {From, Due, Payload};
        _ -> {From, Payload}
    end.

%% Yields instead of sleeping, because Erlang's timers would add up to a millisecond of latency.
wait_until(Due) -> os:system_time(nanosecond) >= Due orelse (erlang:yield() andalso wait_until(Due)).

ask_forever(Workload, Sent, State0) ->
    {Recipient, State1} = actor(Workload, Sent, State0),
    {Payload, State2} = payload(Workload, State1),
    Ref = make_ref(),
    element(Recipient, accounts()) ! {ask, self(), Ref, Payload},
    receive {Ref, _} -> count() after 20000 -> exit(ask_timed_out) end,
    ask_forever(Workload, Sent + 1, State2).

start_traffic(Workload = #workload{asks = 0, actors = Actors, threads = Threads}) ->
    persistent_term:put(clients, spawn_all(Actors, fun account/0)),
    Start = os:system_time(nanosecond),
    [spawn_link(fun() -> tell_forever(Workload, Start, 0, rand:mwc59_seed(Seed)) end) || Seed <- lists:seq(1, Threads)];
start_traffic(Workload = #workload{asks = Asks, actors = Actors}) ->
    [spawn_link(fun() -> ask_forever(Workload, Actors, rand:mwc59_seed(Seed)) end) || Seed <- lists:seq(1, Asks)].

sender(Words) ->
    Workload = workload(Words),
    process_flag(priority, max),
    start_counters(),
    persistent_term:put(memory, <<0:(8016 * 8)>>),
    true = net_kernel:connect_node(?RECEIVER),
    persistent_term:put(accounts, erpc:call(?RECEIVER, ?MODULE, accounts, [])),
    start_traffic(Workload),
    readings_from(Workload, Workload#workload.actors * Workload#workload.threads),
    timer:sleep(Workload#workload.warmup_ms),
    From = {Counted, _, _} = readings_from(Workload, 0),
    timer:sleep(Workload#workload.window_ms),
    print_window(From, readings_from(Workload, Counted#reading.handled + 2 * ?SAMPLE_EVERY)),
    halt(0, [{flush, false}]).

%% {the node that counts, the sender, the receiver}, once `Least` messages have been handled.
readings_from(Workload, Least) ->
    There = erpc:call(?RECEIVER, ?MODULE, reading, []),
    Here = reading(),
    Counted = case Workload#workload.asks of 0 -> There; _ -> Here end,
    case Counted#reading.handled >= Least of
        true -> {Counted, Here, There};
        false -> timer:sleep(10), readings_from(Workload, Least)
    end.

print_window({From, SenderFrom, ReceiverFrom}, {To, SenderTo, ReceiverTo}) ->
    Count = To#reading.handled - From#reading.handled,
    Rate = Count * 1.0e9 / (To#reading.time_ns - From#reading.time_ns),
    %% A reading queues behind the tells, so the three differ in length: convert each to CPU per second first.
    CpuNs = fun(A, B) -> (B#reading.cpu_ns - A#reading.cpu_ns) * 1.0e9 / (B#reading.time_ns - A#reading.time_ns) / Rate end,
    SenderNs = CpuNs(SenderFrom, SenderTo),
    ReceiverNs = CpuNs(ReceiverFrom, ReceiverTo),
    Sorted = lists:sort(erpc:call(?RECEIVER, ?MODULE, latencies, [From#reading.samples, To#reading.samples])),
    Latencies = [io_lib:format(",\"p~b_us\":~.1f", [P, lists:nth(length(Sorted) * P div 100 + 1, Sorted) / 1000])
                 || Sorted =/= [], P <- [50, 99]],
    Line = io_lib:format("{\"n\":~b,\"msgs_per_s\":~.1f,\"cpu_ns_per_msg\":~.1f,\"sender_cpu_ns\":~.1f,\"receiver_cpu_ns\":~.1f~s}~n",
                         [Count, Rate, SenderNs + ReceiverNs, SenderNs, ReceiverNs, Latencies]),
    ok = file:write_file("/dev/stdout", Line).
