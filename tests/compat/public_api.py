# SPDX-License-Identifier: Apache-2.0
"""Describes the public API of an include folder with libclang, as a set of lines "NAME: PROPERTY".

Each line is something that a program can rely on, so a compatible change only adds lines. Types are canonical.
"""
import re

from clang import cindex
from clang.cindex import AccessSpecifier, AvailabilityKind, CursorKind as Kind

TRAITS = ('std::is_trivially_copyable_v', 'std::is_aggregate_v', 'std::is_default_constructible_v',
          'std::is_copy_constructible_v', 'std::is_copy_assignable_v', 'std::is_move_constructible_v',
          'std::is_move_assignable_v', 'std::is_nothrow_move_constructible_v',
          '!std::is_abstract_v', '!std::is_final_v')
CLASSES = (Kind.STRUCT_DECL, Kind.CLASS_DECL, Kind.UNION_DECL)
FUNCTIONS = (Kind.FUNCTION_DECL, Kind.CXX_METHOD, Kind.CONSTRUCTOR, Kind.CONVERSION_FUNCTION, Kind.FUNCTION_TEMPLATE)
PREAMBLE_ON_FIRST_PARSE = 0x100  # the bindings have no name for this flag


def kind_of(cursor):
    try:
        return cursor.kind
    except ValueError:  # the bindings lack some kinds of their own library
        return None


def is_public(cursor):
    """Protected members count, since a program can derive from the class."""
    return (cursor.spelling != 'detail' and cursor.access_specifier != AccessSpecifier.PRIVATE
            and cursor.availability != AvailabilityKind.NOT_AVAILABLE)


def spelling(type_):
    return re.sub(r' at [^()]*:\d+:\d+\)', ')', type_.get_canonical().spelling)  # of a lambda or an unnamed struct


def has_default(parameter):
    return any(token.spelling == '=' for token in parameter.get_tokens())


def function_properties(function):
    signature = spelling(function.type)
    yield signature
    signature = signature.removesuffix(' noexcept')  # a function may gain noexcept
    yield signature
    if function.is_virtual_method():
        yield f'virtual {spelling(function.type)}'  # but not one that programs override
    if function.is_static_method():
        yield f'static {signature}'
    parameters = [child for child in function.get_children() if kind_of(child) == Kind.PARM_DECL]
    for number, parameter in enumerate(parameters, 1):
        if has_default(parameter):
            yield f'default for argument {number} of {signature}'


class Declarations:
    def __init__(self):
        self.lines = set()
        self.classes = set()
        self.variants = {}  # the first alias of each std::variant

    def add_scope(self, scope, prefix, in_template=False):
        for cursor in scope.get_children():
            kind = kind_of(cursor)
            if kind == Kind.FRIEND_DECL:
                for friend in cursor.get_children():
                    if kind_of(friend) in FUNCTIONS:
                        self.add(f'{prefix}::{friend.spelling}', *function_properties(friend))
            elif kind == Kind.CXX_BASE_SPECIFIER:
                if is_public(cursor) and 'detail::' not in spelling(cursor.type):
                    self.add(prefix, f'derives from {spelling(cursor.type)}')
            elif kind and is_public(cursor) and cursor.semantic_parent is not None:
                # The definition of a member outside its class has been seen inside it.
                if kind in FUNCTIONS and cursor.semantic_parent.spelling != scope.spelling:
                    continue
                self.add_declaration(cursor, f'{prefix}::{cursor.spelling}', in_template)

    def add_declaration(self, cursor, name, in_template):
        kind = cursor.kind
        if kind in (Kind.NAMESPACE, Kind.ENUM_DECL):
            self.add_scope(cursor, name)
        elif kind in (*CLASSES, Kind.CLASS_TEMPLATE) and cursor.is_definition():
            self.add_class(cursor, name, in_template or kind == Kind.CLASS_TEMPLATE)
        elif kind in (Kind.TYPE_ALIAS_DECL, Kind.TYPEDEF_DECL):
            self.add_alias(name, cursor.underlying_typedef_type.get_canonical())
        elif kind == Kind.TYPE_ALIAS_TEMPLATE_DECL:
            self.add(name, 'alias template')
        elif kind == Kind.ENUM_CONSTANT_DECL:
            self.add(name, f'value {cursor.enum_value}')
        elif kind == Kind.FIELD_DECL:
            self.add(name, spelling(cursor.type))
        elif kind == Kind.VAR_DECL:  # a table of names may grow
            self.add(name, re.sub(r'^(const std::array<.*), \d+>$', r'\1, N>', spelling(cursor.type)))
        elif kind in FUNCTIONS:
            self.add(name, *function_properties(cursor))

    def add_class(self, cursor, name, in_template):
        if '(' in cursor.type.spelling:  # unnamed
            return
        if not in_template:
            name = cursor.type.spelling  # with the arguments of a specialisation
            if cursor.access_specifier != AccessSpecifier.PROTECTED:
                self.classes.add(name)
        pure = [child.spelling for child in cursor.get_children()
                if kind_of(child) == Kind.CXX_METHOD and child.is_pure_virtual_method()]
        if pure:
            self.add(name, 'is implemented by ' + ', '.join(sorted(pure)))
        self.add_scope(cursor, name, in_template)

    def add_alias(self, name, type_):
        if name == 'muster::wire::Frames':  # this table gains a row with each new frame
            return self.add(name, 'alias')
        if not re.fullmatch(r'std::variant<.*>', type_.spelling):
            return self.add(name, f'alias of {spelling(type_)}')
        self.variants.setdefault(type_.spelling, name)
        for index in range(type_.get_num_template_arguments()):
            self.add(name, f'alternative {spelling(type_.get_template_argument_type(index))}')

    def add(self, name, *properties):
        self.lines.update(f'{name}: {text}' for text in properties)

    def with_named_variants(self):
        """A variant may gain alternatives, which must not change the signatures that use it."""
        lines = self.lines
        for variant in sorted(self.variants, key=len, reverse=True):
            lines = {line.replace(variant, self.variants[variant]) for line in lines}
        return lines


def raise_errors(unit):
    errors = [str(problem) for problem in unit.diagnostics if problem.severity >= problem.Error]
    assert not errors, '\n'.join(errors)


def traits_that_hold(unit, source, classes):
    """Has the compiler evaluate each trait as the value of an enumerator."""
    questions = [(name, trait) for name in sorted(classes) for trait in TRAITS]
    enumerators = ''.join(f'trait{index} = {trait}<{name}>,\n' for index, (name, trait) in enumerate(questions))
    unit.reparse([(unit.spelling, f'{source}enum class Traits {{ {enumerators} }};')])
    raise_errors(unit)
    (answers,) = (cursor for cursor in unit.cursor.get_children() if cursor.spelling == 'Traits')
    return {f'{name}: {trait}' for (name, trait), answer in zip(questions, answers.get_children()) if answer.enum_value}


def describe(include):
    headers = [path.relative_to(include) for path in sorted(include.glob('muster/**/*.hpp'))]
    source = ''.join(f'#include <{path}>\n' for path in headers if 'detail' not in path.parts)
    source += '#include <type_traits>\nnamespace muster {}\n'
    options = (cindex.TranslationUnit.PARSE_SKIP_FUNCTION_BODIES | cindex.TranslationUnit.PARSE_PRECOMPILED_PREAMBLE
               | PREAMBLE_ON_FIRST_PARSE)
    unit = cindex.Index.create().parse('all.cpp', ['-std=c++20', '-w', f'-I{include}'], [('all.cpp', source)], options)
    raise_errors(unit)
    declarations = Declarations()
    for cursor in unit.cursor.get_children():
        if cursor.spelling == 'muster' and kind_of(cursor) == Kind.NAMESPACE:
            declarations.add_scope(cursor, 'muster')
    return declarations.with_named_variants() | traits_that_hold(unit, source, declarations.classes)
